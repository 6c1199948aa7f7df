// Browser-side state: the latest message of each topic, merged rows of large topics, and an hour of load per node.

import type {
  Clients,
  Day,
  Events,
  Forecasts,
  Health,
  Heat,
  Load,
  LoadPoint,
  Moves,
  Past,
  PlannerSummary,
  Shape,
  Sizes,
  Status,
  TopicName,
  Topics,
  Utilization,
} from "../topics.js";
import { setClock } from "./words.js";

export interface State {
  status: Status | undefined;
  shape: Shape | undefined;
  outlook: Forecasts | undefined;
  moves: Moves | undefined;
  events: Events | undefined;
  health: Health | undefined;
  day: Day | undefined;
  heat: Heat | undefined;
  room: Utilization | undefined;
  clients: Clients | undefined;
  told: PlannerSummary | undefined;
  readonly nodeLoad: Map<string, Load["nodes"][string]>;
  readonly rates: Map<number, number>;
  readonly sizes: Map<number, Sizes["fragments"][number]>;
  readonly past: Map<string, LoadPoint[]>;
}

const hourMs = 3_600_000;

export function createState(): State {
  return {
    status: undefined,
    shape: undefined,
    outlook: undefined,
    moves: undefined,
    events: undefined,
    health: undefined,
    day: undefined,
    heat: undefined,
    room: undefined,
    clients: undefined,
    told: undefined,
    nodeLoad: new Map(),
    rates: new Map(),
    sizes: new Map(),
    past: new Map(),
  };
}

/** Messages are not validated, because they come from this cluster's own server. */
export function take<T extends TopicName>(state: State, topic: T, news: Topics[T]): void {
  takers[topic](state, news);
}

const takers: { readonly [T in TopicName]: (state: State, news: Topics[T]) => void } = {
  status: (state, news) => {
    state.status = news;
  },
  shape: (state, news) => {
    state.shape = news;
    const known = new Set(news.fragments.map(([id]) => id));
    for (const id of state.rates.keys()) if (!known.has(id)) state.rates.delete(id);
    for (const id of state.sizes.keys()) if (!known.has(id)) state.sizes.delete(id);
  },
  past: takePast,
  load: takeLoad,
  sizes: (state, { fragments }) => {
    for (const [id, row] of Object.entries(fragments)) state.sizes.set(Number(id), row);
  },
  outlook: (state, news) => {
    state.outlook = news;
  },
  moves: (state, news) => {
    state.moves = news;
  },
  events: (state, news) => {
    state.events = news;
  },
  // The raw plan is meant for programs. The page shows its prose description, which is in the `told` topic.
  plan: () => undefined,
  health: (state, news) => {
    state.health = news;
  },
  day: (state, news) => {
    state.day = news;
    setClock(news.nowMs, news.isMadeUp === true);
  },
  heat: (state, news) => {
    state.heat = news;
  },
  room: (state, news) => {
    state.room = news;
  },
  clients: (state, news) => {
    state.clients = news;
  },
  told: (state, news) => {
    state.told = news;
  },
};

/** The history precedes the load data on each connection, so any earlier load data is stale. */
function takePast(state: State, { nodes }: Past): void {
  state.nodeLoad.clear();
  state.rates.clear();
  state.sizes.clear();
  state.past.clear();
  for (const [node, points] of Object.entries(nodes)) state.past.set(node, [...points]);
}

function takeLoad(state: State, { nodes, fragments }: Load): void {
  for (const [node, row] of Object.entries(nodes)) {
    state.nodeLoad.set(node, row);
    const [atMs, perSecond, cpuShare] = row;
    const points = state.past.get(node) ?? [];
    if ((points.at(-1)?.[0] ?? 0) < atMs) points.push([atMs, perSecond, cpuShare]);
    while ((points[0]?.[0] ?? atMs) < atMs - hourMs) points.shift();
    state.past.set(node, points);
  }
  for (const [id, perSecond] of Object.entries(fragments)) state.rates.set(Number(id), perSecond);
}
