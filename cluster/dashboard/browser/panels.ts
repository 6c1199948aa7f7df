// Renders the status line and, while they are open, the panels for nodes, moves, events and forecast accuracy.

import type { MoveRow, Shape } from "../topics.js";
import { bar, find, make, setText } from "./dom.js";
import { createPlot, type Plot } from "./plots.js";
import { nodeColour } from "./ring.js";
import type { State } from "./state.js";
import { ago, clock, percent, rate, size } from "./words.js";

interface Card {
  readonly frame: HTMLElement;
  readonly title: HTMLElement;
  readonly caption: HTMLElement;
  readonly plot: Plot;
}

export interface Panels {
  /** `open` is the name of the visible tab. */
  draw(open: string): void;
  resize(): void;
}

export function createPanels(state: State, choose: (id: number) => void): Panels {
  const cards = new Map<string, Card>();
  const drawn = new Map<string, string>();
  let horizon: "short" | "long" = "long";
  const chooser = find("horizon");
  chooser.addEventListener("change", () => {
    horizon = chooser instanceof HTMLSelectElement && chooser.value === "short" ? "short" : "long";
    if (state.shape !== undefined) drawNodes(state.shape);
  });

  function cardOf(id: string, index: number): Card {
    const known = cards.get(id);
    if (known !== undefined) return known;
    const title = make("h3");
    const caption = make("p", { class: "muted" });
    const plotted = make("div", { class: "plot" });
    const swatch = make("span", { class: "swatch" });
    swatch.style.background = nodeColour(index);
    const frame = make("article", { class: "card" }, make("header", {}, swatch, title), caption, plotted);
    find("nodes").append(frame);
    const card = { frame, title, caption, plot: createPlot(plotted, 120) };
    cards.set(id, card);
    return card;
  }

  function drawNodes(shape: Shape): void {
    const known = new Set(shape.nodes.map(({ id }) => id));
    for (const [id, { frame, plot }] of cards) {
      if (known.has(id)) continue;
      plot.destroy();
      frame.remove();
      cards.delete(id);
    }
    shape.nodes.forEach(({ id, zone, state: nodeState, draining }, index) => {
      const { frame, title, caption, plot } = cardOf(id, index);
      const load = state.nodeLoad.get(id);
      const [, perSecond, cpuShare, loopDelayMs, capacity] = load ?? [0, 0, 0, 0, 0];
      const band = state.outlook?.[horizon][id];
      frame.classList.toggle("down", nodeState === "down");
      setText(title, `${id} · ${zone}${nodeState === "down" ? " · down" : draining ? " · draining" : ""}`);
      const probability = state.room?.nodes.find((node) => node.id === id)?.risk ?? null;
      const risk = probability === null ? "" : `, overload risk ${percent(probability)}`;
      const room = capacity > 0 ? `, capacity about ${rate(capacity)}/s` : "";
      setText(
        caption,
        load === undefined
          ? "no sample yet"
          : `${rate(perSecond)}/s, ${percent(cpuShare)} of a core, event-loop delay ${loopDelayMs.toFixed(0)} ms${room}${risk}`,
      );
      plot.draw({
        was: (state.past.get(id) ?? []).map(([atMs, value]) => [atMs, value] as const),
        expected: band,
        limit: capacity > 0 && capacity < 4 * Math.max(perSecond, ...(band?.high ?? [0])) ? capacity : undefined,
      });
    });
  }

  /** Redraws a list only when its data has changed. */
  function list(id: string, of: unknown, draw: () => readonly Node[], empty: string): void {
    const key = JSON.stringify(of);
    if (drawn.get(id) === key) return;
    drawn.set(id, key);
    const nodes = draw();
    find(id).replaceChildren(...(nodes.length === 0 ? [make("p", { class: "muted" }, empty)] : nodes));
  }

  function draw(open: string): void {
    drawState(state);
    if (open === "nodes" && state.shape !== undefined) drawNodes(state.shape);
    const { moves, events, outlook } = state;
    if (open === "moves" && moves !== undefined) {
      list(
        "moves",
        moves.underWay,
        () => moves.underWay.map((move) => moveUnderWay(move, choose)),
        "no moves in progress",
      );
      list("past-moves", moves.past, () => moves.past.map((move) => pastMove(move, choose)), "none yet");
    }
    if (open === "events" && events !== undefined)
      list("events", events, () => events.events.map(eventLine), "no events yet");
    if (open === "record" && outlook !== undefined)
      list("record", [outlook.records, outlook.forecasters], () => [recordTable(state), ...forecasterLines(state)], "");
  }
  return {
    draw,
    resize() {
      for (const { plot } of cards.values()) plot.resize();
    },
  };
}

function drawState({ status, shape }: State): void {
  if (status === undefined) return;
  const trouble = find("trouble");
  trouble.classList.toggle("bad", status.trouble !== "");
  setText(trouble, status.trouble === "" ? "serving" : status.trouble);
  const leaders = (shape?.leaders ?? []).map(
    ({ partition, leader, term }) => `${partition}: ${leader === "" ? "none" : leader} (term ${term})`,
  );
  setText(
    find("facts"),
    [
      `foreshard ${status.version}`,
      `a sample every ${status.sampleMs / 1000} s`,
      ...(leaders.length === 0 ? [] : [`leader ${leaders.join(", ")}`]),
    ].join(" · "),
  );
}

function fragmentButton({ table, fragment }: MoveRow, choose: (id: number) => void): HTMLElement {
  return make("button", { type: "button", class: "link", click: () => choose(fragment) }, `${table}/${fragment}`);
}

export function moveUnderWay(move: MoveRow, choose: (id: number) => void): HTMLElement {
  const { from, to, strategy, phase, waitsFor, progress, remainingMs, resize, why, cause, startedMs } = move;
  const item = make("div", { class: "item" });
  item.append(`move ${move.move}: `, fragmentButton(move, choose), ` from ${from} to ${to} `);
  item.append(make("span", { class: "tag" }, strategy), make("span", { class: "tag" }, phase));
  if (progress !== null && progress.totalBytes > 0) {
    const share = progress.bytes / progress.totalBytes;
    const left = remainingMs === null ? "" : `, ${ago(remainingMs)} left`;
    const text = `${percent(share)} of ${size(progress.totalBytes)}, ${size(progress.bytesPerSecond)}/s${left}`;
    item.append(bar(share, text), ` ${text}`);
  }
  if (resize !== null) {
    const time = resize.remainingMs === undefined ? "" : `, about ${ago(resize.remainingMs)}`;
    item.append(make("p", { class: "muted" }, `${cause} of ${resize.node}: ${size(resize.bytes)} left${time}`));
  }
  const reason = why === "" ? cause : why;
  item.append(
    make(
      "p",
      { class: "muted" },
      `since ${clock(startedMs)}; ${waitsFor === "" ? phase : `waiting for ${waitsFor}`}; reason: ${reason}`,
    ),
  );
  return item;
}

export function pastMove(move: MoveRow, choose: (id: number) => void): HTMLElement {
  const { from, to, outcome, end, startedMs, endedMs, why, cause } = move;
  const item = make("div", { class: "item" });
  const lasted = endedMs === null ? "" : `, ${ago(endedMs - startedMs)}`;
  item.append(
    `${clock(startedMs)} `,
    fragmentButton(move, choose),
    ` ${from} → ${to} `,
    make("span", { class: `tag ${outcome ?? ""}` }, outcome ?? "?"),
  );
  item.append(
    make(
      "span",
      { class: "muted" },
      `${lasted} · ${why === "" ? cause : why}${end === null || end === "" ? "" : ` · ${end}`}`,
    ),
  );
  return item;
}

function eventLine({
  atMs,
  kind,
  text,
}: {
  readonly atMs: number;
  readonly kind: string;
  readonly text: string;
}): HTMLElement {
  const time = make(
    "time",
    { datetime: new Date(atMs).toISOString(), title: new Date(atMs).toISOString() },
    clock(atMs),
  );
  return make("div", { class: "item" }, time, " ", make("span", { class: `tag ${kind}` }, kind), ` ${text}`);
}

function recordTable({ outlook }: State): HTMLElement {
  const heads = [
    "table",
    "horizon",
    "series",
    "evaluated",
    "in 90 % interval",
    "below p95",
    "loss / naive",
    "drifting",
  ];
  const rows = (outlook?.records ?? []).map(({ table, horizon, series, matured, inside, below95, ratio, drifting }) =>
    make(
      "tr",
      {},
      ...[
        table,
        horizon,
        series,
        matured,
        percent(inside),
        percent(below95),
        ratio === null ? "–" : ratio.toFixed(2),
        drifting,
      ].map((value, at) => make("td", { class: at > 1 ? "right" : "" }, String(value))),
    ),
  );
  if (rows.length === 0)
    return make("p", { class: "muted" }, "no forecast yet: waiting for requests or the first load samples");
  const head = make(
    "tr",
    {},
    ...heads.map((text, at) => make("th", { scope: "col", class: at > 1 ? "right" : "" }, text)),
  );
  return make("div", { class: "scroll" }, make("table", {}, make("thead", {}, head), make("tbody", {}, ...rows)));
}

function forecasterLines({ outlook }: State): HTMLElement[] {
  return (outlook?.forecasters ?? []).map(({ id, series, rebuilding, fitsWaiting, fitsFailed }) =>
    make(
      "p",
      { class: "muted" },
      `forecaster ${id}: ${series} series, ${rebuilding} being rebuilt, ${fitsWaiting} fits waiting, ${fitsFailed} failed`,
    ),
  );
}
