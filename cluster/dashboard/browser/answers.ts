// Renders the overview: health, node utilisation, planned actions, latency and errors.
// - No information is conveyed by colour alone.

import type { Clients, Health, PlannerStep, PlannerSummary, Utilization } from "../topics.js";
import { find, make } from "./dom.js";
import { tableOf } from "./more.js";
import type { State } from "./state.js";
import { here, moment, percent, rate, size } from "./words.js";

const shown = { nodes: 8, tables: 6, steps: 3 } as const;
/** Utilisation from which a node is labelled "busy". */
const busy = 0.6;

export function createOverview(state: State, choose: (id: number) => void): { draw(): void } {
  const drawn = new Map<string, string>();
  const opened = new Set<string>();

  /** Redraws a section only when its data has changed. */
  function part(id: string, of: unknown, content: () => readonly Node[]): void {
    const key = JSON.stringify([of, opened.has(id)]);
    if (drawn.get(id) === key) return;
    drawn.set(id, key);
    const focused = document.activeElement instanceof HTMLElement ? document.activeElement.dataset.more : undefined;
    find(id).replaceChildren(...content());
    if (focused === id) find(id).querySelector<HTMLElement>("[data-more]")?.focus();
  }
  /** Returns the first `count` items and a button that reveals the rest. */
  function collapsible<T>(
    id: string,
    all: readonly T[],
    count: number,
    rest: (left: readonly T[]) => string,
  ): [readonly T[], Node[]] {
    if (all.length <= count + 1) return [all, []];
    const isOpen = opened.has(id);
    const toggle = (): void => {
      if (!opened.delete(id)) opened.add(id);
      draw();
    };
    const text = isOpen ? "show fewer" : rest(all.slice(count));
    const button = make("button", { type: "button", class: "link", "data-more": id, click: toggle }, text);
    return [isOpen ? all : all.slice(0, count), [button]];
  }

  function draw(): void {
    const { health, room, told, clients, status } = state;
    const shownHealth = health && withOverloadedNodes(health, room?.nodes ?? []);
    if (shownHealth !== undefined)
      part("health", [shownHealth, status?.trouble], () => healthPart(shownHealth, status?.trouble ?? ""));
    if (room !== undefined)
      part("room", room, () => {
        const [nodes, more] = collapsible("room", room.nodes, shown.nodes, restOfNodes);
        return [make("ul", { class: "plain" }, ...nodes.map(nodeLine)), ...more, ...natsPart(room.nats)];
      });
    if (told !== undefined) part("told", [told, Math.floor(Date.now() / 30_000)], () => plannerPart(told, choose));
    if (clients !== undefined)
      part("clients", clients, () => {
        const [tables, more] = collapsible(
          "clients",
          clients.tables,
          shown.tables,
          (left) => `${left.length} more tables`,
        );
        const lines = clients.quotas.map((line) => make("li", {}, line));
        const limits = lines.length === 0 ? [] : [make("h3", {}, "Quotas"), make("ul", { class: "plain" }, ...lines)];
        const busiest = (clients.busiest ?? []).map((line) => make("p", {}, line));
        const { shedPerSecond = 0 } = clients;
        const shedText = `${rate(shedPerSecond)} queries/s are shed because of overload, in addition to those below.`;
        return [
          ...(shedPerSecond > 0 ? [make("p", { class: "bad" }, shedText)] : []),
          ...busiest,
          clientTable(tables),
          ...more,
          ...limits,
        ];
      });
  }
  return { draw };
}

function natsPart(nats: Utilization["nats"]): readonly Node[] {
  return nats === undefined ? [] : [tableOf(nats), make("p", { class: "muted" }, `NATS: ${nats.balancing}.`)];
}

/** The checks wait for sustained saturation, but the page must not say "Healthy" beside a node above its capacity. */
function withOverloadedNodes(health: Health, nodes: readonly NodeUsage[]): Health {
  const usageOf = (node: NodeUsage): number => node.utilization ?? shareOf(node, node.perSecond);
  const over = nodes.filter((node) => node.state === "up" && usageOf(node) > 1);
  if (health.state !== "well" || over.length === 0) return health;
  const found = over.slice(0, shown.nodes).map((node) => `${node.id} is at ${percent(usageOf(node))} of its capacity`);
  const check = { name: "load", state: "warning", found: found.join(", "), remedy: "" } as const;
  return { state: "warning", checks: [check, ...health.checks.filter(({ name }) => name !== "load")] };
}

function healthPart({ state, checks }: Health, trouble: string): readonly Node[] {
  const found = checks.filter((one) => one.state === "wrong" || one.state === "warning");
  const headline =
    trouble !== "" && found.length === 0
      ? `Degraded: ${trouble}.`
      : state === "well"
        ? "✓ Healthy."
        : state === "wrong"
          ? "✖ Something is wrong."
          : "! Something needs attention.";
  const tone = trouble !== "" && state === "well" ? "warning" : state;
  return [
    make("p", { class: `verdict ${tone}` }, headline),
    ...checks
      .filter((one) => one.name === "load" && !found.includes(one))
      .map((one) => make("p", { class: "muted" }, `${one.found}.`)),
    ...found.map(({ name, found: what, remedy, evidence = [] }) =>
      make(
        "p",
        {},
        make("strong", {}, `${name}: `),
        name === "outlook" ? here(what) : what,
        ...(remedy === "" ? [] : [make("span", { class: "muted" }, ` → ${remedy}`)]),
        ...evidence.flatMap((line) => [make("br"), make("span", { class: "muted" }, line)]),
      ),
    ),
  ];
}

type NodeUsage = Utilization["nodes"][number];

function shareOf({ capacity }: NodeUsage, load: number): number {
  return capacity > 0 ? load / capacity : 0;
}

function nodeLine(node: NodeUsage): HTMLElement {
  const {
    id,
    zone,
    state,
    draining,
    perSecond,
    capacity,
    isAssumed,
    soon,
    freeBytes,
    risk = null,
    details = "",
  } = node;
  const now = node.utilization ?? shareOf(node, perSecond);
  const ahead = Math.max(now, shareOf(node, soon ?? 0));
  const meter = make("span", { class: "room", role: "img", "aria-label": `${percent(now)} of capacity` });
  const [filled, coming] = [make("i"), make("b")];
  filled.style.width = `${Math.min(100, now * 100)}%`;
  coming.style.width = `${Math.min(100, ahead * 100)}%`;
  meter.append(coming, filled);
  const level = (node.isSaturated ?? now >= 1) ? "saturated" : now >= busy ? "busy" : "calm";
  const label = state === "down" ? "down" : draining ? "draining" : level === "calm" ? "" : level;
  const figures = [
    `${rate(perSecond)}/s of ${isAssumed ? "about " : ""}${rate(capacity)}/s`,
    ...(soon === null ? [] : [`forecast peak ${percent(ahead)}`]),
    ...(risk === null ? [] : [`overload risk ${percent(risk)}`]),
    ...(freeBytes === null ? [] : [`${size(freeBytes)} free`]),
  ];
  return make(
    "li",
    { class: `node ${state === "down" ? "down" : level}` },
    make(
      "span",
      { class: "name", title: zone },
      id,
      ...(label === "" ? [] : [" ", make("span", { class: "tag" }, label)]),
    ),
    meter,
    make("strong", {}, state === "down" ? "–" : percent(now)),
    make("span", { class: "muted" }, state === "down" ? "not responding" : figures.join(" · ")),
    ...(details === "" ? [] : [make("span", { class: "muted" }, details)]),
  );
}

function restOfNodes(left: readonly NodeUsage[]): string {
  const peak = Math.max(
    ...left.map((node) => Math.max(node.utilization ?? shareOf(node, node.perSecond), shareOf(node, node.soon ?? 0))),
  );
  return `${left.length} more nodes, none above ${percent(peak)} now or soon`;
}

function plannerPart({ now, next, underWay, done }: PlannerSummary, choose: (id: number) => void): readonly Node[] {
  const list = (head: string, steps: readonly PlannerStep[]): Node[] =>
    steps.length === 0
      ? []
      : [
          make("h3", {}, head),
          make("ul", { class: "plain" }, ...steps.slice(0, shown.steps).map((step) => stepLine(step, choose))),
        ];
  return [
    ...now.map((text) => make("p", {}, here(text))),
    ...list("Next", next),
    ...list("In progress", underWay),
    ...list("Done", done),
    ...(done.length + underWay.length + next.length > shown.steps
      ? [make("p", { class: "muted" }, "See the full list of moves below.")]
      : []),
  ];
}

function stepLine(
  { atMs, what, why, verdict, fragment, isOwnText }: PlannerStep,
  choose: (id: number) => void,
): HTMLElement {
  const text = here(what, atMs);
  const open =
    fragment < 0 ? text : make("button", { type: "button", class: "link", click: () => choose(fragment) }, text);
  return make(
    "li",
    { class: "item" },
    make("time", { datetime: new Date(atMs).toISOString() }, moment(atMs)),
    ": ",
    open,
    ...(why === "" ? [] : [make("p", { class: "muted" }, `Why: ${isOwnText ? why : here(why, atMs)}`)]),
    ...(verdict === "" ? [] : [make("p", { class: "muted" }, `Afterwards: ${here(verdict, atMs)}`)]),
  );
}

function clientTable(tables: Clients["tables"]): HTMLElement {
  if (tables.length === 0) return make("p", { class: "muted" }, "No requests in the last minute.");
  const heads = ["table", "replies/s", "p50", "p99", "rejected", "retryable", "failed"];
  const time = (ms: number | null): string => (ms === null ? "over 2.5 s" : `${ms} ms`);
  const rows = tables.map(({ name, perSecond, medianMs, slowMs, refused, again, unknown }) => {
    const cells = [name, rate(perSecond), time(medianMs), time(slowMs), ...[refused, again, unknown].map(String)];
    return make(
      "tr",
      {},
      ...cells.map((text, at) =>
        make("td", { class: `${at > 0 ? "right" : ""}${at === 6 && unknown > 0 ? " bad" : ""}` }, text),
      ),
    );
  });
  const head = make(
    "tr",
    {},
    ...heads.map((text, at) => make("th", { scope: "col", class: at > 0 ? "right" : "" }, text)),
  );
  return make(
    "div",
    { class: "scroll" },
    make("table", {}, make("thead", {}, head), make("tbody", {}, ...rows)),
    make(
      "p",
      { class: "muted" },
      "The last minute, measured at the nodes. Rejected: invalid requests, such as inserting an existing key. Retryable: attempts that clients repeat automatically, for example after a change of primary. Failed: attempts with an unknown outcome.",
    ),
  );
}
