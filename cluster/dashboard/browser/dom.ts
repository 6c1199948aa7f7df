// Creates and updates DOM elements. Strings are always inserted as text, never as markup.

type Attributes = Readonly<Record<string, string | number | boolean | ((event: Event) => void)>>;

export function make<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  attributes: Attributes = {},
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (typeof value === "boolean") element.toggleAttribute(name, value);
    else element.setAttribute(name, String(value));
  }
  element.append(...children.map((child) => (typeof child === "string" ? readable(child) : child)));
  return element;
}

/** Bidirectional control characters. In a user's key they would also reorder the surrounding text. */
const bidiControls = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

export function readable(text: string): string {
  return text.replace(bidiControls, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Writes only if the text has changed, so that an idle page does no rendering. */
export function setText(element: Element, text: string): void {
  const shown = readable(text);
  if (element.textContent !== shown) element.textContent = shown;
}

export function setAttribute(element: Element, name: string, value: string): void {
  if (element.getAttribute(name) !== value) element.setAttribute(name, value);
}

/** Returns an element of the static HTML; throws if it is missing. */
export function find(id: string): HTMLElement {
  const element = document.getElementById(id);
  if (element === null) throw new Error(`the page has no ${id}`);
  return element;
}

/** A progress bar; `share` ranges from 0 to 1. */
export function bar(share: number, words: string): HTMLElement {
  const meter = make("progress", { max: 1, value: Math.min(1, Math.max(0, share)), title: words });
  meter.setAttribute("aria-label", words);
  return meter;
}
