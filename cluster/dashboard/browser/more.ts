// Manages the detail tabs below the overview, including those whose data is fetched on demand.
// - Hidden tabs are not rendered.
// - The open tab is kept in the URL, so that it can be linked to.

import type { DetailTable } from "../topics.js";
import { find, make, setAttribute } from "./dom.js";
import type { State } from "./state.js";

const tabs = [
  { name: "fragments", title: "Fragments" },
  { name: "nodes", title: "Nodes over time" },
  { name: "moves", title: "Moves" },
  { name: "ring", title: "Ring" },
  { name: "record", title: "Forecasts" },
  { name: "events", title: "Events" },
  { name: "queries", title: "Queries", onDemand: true },
  { name: "hot", title: "Hot keys", onDemand: true },
  { name: "transactions", title: "Locks", onDemand: true },
  { name: "publications", title: "Published changes", onDemand: true },
  { name: "indexes", title: "Indexes", onDemand: true },
  { name: "acts", title: "Audit log", onDemand: true },
  { name: "operator", title: "Operate" },
] as const;
type Tab = (typeof tabs)[number];

const panelOf = (tab: Tab): string => `panel-${"onDemand" in tab ? "look" : tab.name}`;

export interface Tabs {
  /** Name of the open tab; empty if none. */
  open(): string;
  show(name: string): void;
  draw(): void;
}

export function createTabs(state: State, changed: () => void): Tabs {
  let chosen: Tab | undefined;
  const buttons = new Map(
    tabs.map((tab) => [
      tab,
      make(
        "button",
        {
          type: "button",
          role: "tab",
          "aria-selected": "false",
          "aria-controls": panelOf(tab),
          click: () => toggle(tab),
        },
        tab.title,
      ),
    ]),
  );
  find("tabs").append(...buttons.values());
  find("tabs").addEventListener("keydown", (event) => {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    const all = [...buttons.values()].filter(({ hidden }) => !hidden);
    const at = all.findIndex((button) => button.matches(":focus"));
    if (step !== 0 && at >= 0) all[(at + step + all.length) % all.length]?.focus();
  });

  function toggle(tab: Tab): void {
    choose(chosen === tab ? undefined : tab);
    history.replaceState(null, "", chosen === undefined ? location.pathname : `#${chosen.name}`);
  }
  function choose(tab: Tab | undefined): void {
    chosen = tab;
    for (const one of tabs) {
      const isVisible = tab !== undefined && panelOf(one) === panelOf(tab);
      find(panelOf(one)).hidden = !isVisible;
      const button = buttons.get(one);
      if (button !== undefined) setAttribute(button, "aria-selected", String(one === tab));
    }
    if (tab !== undefined && "onDemand" in tab) void look(tab);
    changed();
  }

  async function look(tab: Tab): Promise<void> {
    const place = find("look");
    place.replaceChildren(make("p", { class: "muted" }, "loading …"));
    const answer = await fetch(`/look?at=${tab.name}`).catch(() => undefined);
    const content =
      answer?.ok === true
        ? tableOf(await answer.json())
        : make("p", {}, answer === undefined ? "The dashboard server is not responding." : await answer.text());
    if (chosen === tab) place.replaceChildren(content);
  }

  const named = (): Tab | undefined => tabs.find(({ name }) => `#${name}` === location.hash);
  window.addEventListener("hashchange", () => choose(named()));
  queueMicrotask(() => {
    if (named() !== undefined) choose(named());
  });
  return {
    open: () => chosen?.name ?? "",
    show: (name) => choose(tabs.find((tab) => tab.name === name)),
    draw() {
      // There are no details if the server sends only a timeline.
      find("more").hidden = state.shape === undefined;
      const operate = buttons.get(tabs[tabs.length - 1] ?? tabs[0]);
      if (operate !== undefined) operate.hidden = state.status?.orders !== true;
    },
  };
}

export function tableOf({ heads, rows, empty }: DetailTable): HTMLElement {
  if (rows.length === 0) return make("p", { class: "muted" }, empty);
  const head = make("tr", {}, ...heads.map((text) => make("th", { scope: "col" }, text)));
  const lines = rows.map((cells) => make("tr", {}, ...cells.map((text) => make("td", { title: text }, text))));
  return make("div", { class: "scroll" }, make("table", {}, make("thead", {}, head), make("tbody", {}, ...lines)));
}
