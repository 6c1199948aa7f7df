// Entry point of the page: keeps one connection to the server, reconnects after a failure, and schedules rendering.

import type { TopicName, Topics } from "../topics.js";
import { createOverview } from "./answers.js";
import { createTimeline, type View } from "./day.js";
import { createDetail } from "./detail.js";
import { find, setAttribute, setText } from "./dom.js";
import { createFragmentTable } from "./fragments.js";
import { createHeatMap } from "./heat.js";
import { createTabs } from "./more.js";
import { createOperator } from "./orders.js";
import { createPanels } from "./panels.js";
import { createRing } from "./ring.js";
import { createState, take } from "./state.js";

const topics: readonly TopicName[] = [
  "status",
  "health",
  "room",
  "told",
  "clients",
  "day",
  "heat",
  "shape",
  "past",
  "load",
  "sizes",
  "outlook",
  "moves",
  "events",
];
const reconnectMs = 2_000;
const detailEveryMs = 2_000;

const state = createState();
let due = false;

/** Schedules at most one redraw per frame. A background tab is not redrawn. */
function changed(): void {
  if (due) return;
  due = true;
  requestAnimationFrame(() => {
    due = false;
    draw();
  });
}

const detail = createDetail(state, changed);
const canvas = find("ring");
const ring =
  canvas instanceof HTMLCanvasElement
    ? createRing(canvas, find("ring-caption"), state, detail.chosen, detail.open)
    : undefined;
const fragments = createFragmentTable(state, detail.chosen, detail.open);
const panels = createPanels(state, detail.open);
const operator = createOperator(state, changed);
const more = createTabs(state, changed);
const answers = createOverview(state, detail.open);
const picture = createTimeline(find("day"), find("day-words"));
const heatMap = createHeatMap(detail.open);
/** Undefined selects the day view once more than two hours of history exist. */
let view: View | undefined;
const longMs = 2 * 3_600_000;

function draw(): void {
  answers.draw();
  drawDay();
  heatMap.draw(state.heat);
  // Update visibility first: hidden elements have no size to draw in.
  more.draw();
  const open = more.open();
  if (open === "ring") ring?.draw();
  if (open === "fragments") fragments.draw();
  panels.draw(open);
  operator.draw();
  document.documentElement.dataset.drawn = String(Math.round(performance.now()));
}

let drawnDay: unknown;
function drawDay(): void {
  const { day } = state;
  if (day === undefined) return;
  const isLong = day.day.loads.length * day.day.stepMs > longMs;
  const seen = view ?? (isLong ? "day" : "hour");
  const key = `${day.nowMs} ${seen} ${document.documentElement.dataset.theme}`;
  if (key === drawnDay) return;
  drawnDay = key;
  setAttribute(find("see-hour"), "aria-pressed", String(seen === "hour"));
  setAttribute(find("see-day"), "aria-pressed", String(seen === "day"));
  setText(find("learning"), day.learning[seen]);
  picture.draw(day, seen);
}
for (const name of ["hour", "day"] as const)
  find(`see-${name}`).addEventListener("click", () => {
    view = name;
    changed();
  });

function connect(): void {
  const source = new EventSource("/events");
  source.addEventListener("open", () => link("live"));
  source.addEventListener("error", () => {
    link("reconnecting");
    // EventSource gives up after a response that is not a stream, but the cluster may just be starting.
    if (source.readyState === EventSource.CLOSED) setTimeout(connect, reconnectMs);
  });
  for (const topic of topics) source.addEventListener(topic, (event) => onMessage(topic, event));
}

/** Loads the initial data embedded in the HTML. */
function takeFirst(): void {
  const first: readonly (readonly [TopicName, Topics[TopicName]])[] = JSON.parse(find("first").textContent || "[]");
  for (const [topic, message] of first) take(state, topic, message);
}

function onMessage<T extends TopicName>(topic: T, event: Event): void {
  if (!(event instanceof MessageEvent) || typeof event.data !== "string") return;
  const message: Topics[T] = JSON.parse(event.data);
  take(state, topic, message);
  changed();
}

function link(text: string): void {
  const element = find("link");
  element.classList.toggle("bad", text !== "live");
  setText(element, text);
}

/** Always sets a theme on the root element: the user's choice, or else the system preference. */
function themes(): void {
  const root = document.documentElement;
  const prefersDark = matchMedia("(prefers-color-scheme: dark)");
  const show = (): void => {
    const kept = localStorage.getItem("theme");
    root.dataset.theme = kept === "dark" || kept === "light" ? kept : prefersDark.matches ? "dark" : "light";
    changed();
  };
  find("theme").addEventListener("click", () => {
    localStorage.setItem("theme", root.dataset.theme === "dark" ? "light" : "dark");
    show();
  });
  prefersDark.addEventListener("change", show);
  show();
}

takeFirst();
themes();
connect();
window.addEventListener("resize", () => {
  panels.resize();
  picture.resize();
  changed();
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  more.show("fragments");
  document.querySelector<HTMLInputElement>("#fragments input")?.focus();
});
setInterval(() => void detail.refresh(), detailEveryMs);
