// Node counts that are chosen with knowledge of the whole load: the cheapest fixed cluster, the optimum and a lower
// bound.

import { epsilon, hourMs, type NodeRun, nodeHoursOf, peakOf, type Scenario } from "./model.js";

/** The smallest fixed cluster that holds the data and is overloaded in at most `violations` steps. It may exceed `most`. */
export function cheapestFixedSize({ load, storageNodes, learningSteps, least }: Scenario, violations: number): number {
  const forData = storageNodes === undefined ? 0 : peakOf(storageNodes.subarray(learningSteps), 0);
  return Math.max(least, forData, Math.ceil(peakOf(load.subarray(learningSteps), violations) - epsilon));
}

export function fixedRun(scenario: Scenario, nodes: number): NodeRun {
  const needs = needsOf(scenario);
  return runOf(scenario, needs, new Float32Array(needs.length).fill(nodes));
}

/** The nodes that each step needs, as if resizing took no time. */
export function lowerBoundRun(scenario: Scenario): NodeRun {
  const needs = needsOf(scenario);
  return { ...runOf(scenario, needs, needs), copiedShare: 0 };
}

const priceSearches = 14;

/**
 * The cheapest schedule for its number of violations, which is at most `violations` if `most` nodes allow that. It pays
 * for nodes that start, fill and drain, but its copies take no capacity and never wait. No policy can do better.
 */
export function optimalRun(scenario: Scenario, violations: number): NodeRun {
  const needs = needsOf(scenario);
  let [low, high] = [0.5, 2 * needs.length * scenario.most];
  let best = optimumAt(scenario, needs, high);
  for (let search = 0; search < priceSearches && best.violations < violations; search++) {
    const price = Math.sqrt(low * high);
    const run = optimumAt(scenario, needs, price);
    if (run.violations > violations) low = price;
    else [best, high] = [run, price];
  }
  return best;
}

/** Dynamic programming over the serving nodes of each step. Costs and the `price` of a violation are in node-steps. */
function optimumAt(scenario: Scenario, needs: Float32Array, price: number): NodeRun {
  const { least, most, stepMs, resize } = scenario;
  const [addCost, removeCost] = [(resize.startMs + resize.moveMs) / stepMs, resize.moveMs / stepMs];
  const width = most - least + 1;
  const costs = new Float64Array(width);
  const previous = new Uint16Array(needs.length * width);
  const relax = (row: number, from: number, to: number, fee: number): void => {
    const cost = (costs[from] ?? 0) + fee;
    if (cost >= (costs[to] ?? 0)) return;
    costs[to] = cost;
    previous[row + to] = previous[row + from] ?? 0;
  };
  needs.forEach((need, step) => {
    const row = step * width;
    for (let at = 0; at < width; at++) previous[row + at] = at;
    for (let at = 1; at < width; at++) relax(row, at - 1, at, addCost);
    for (let at = width - 2; at >= 0; at--) relax(row, at + 1, at, removeCost);
    for (let at = 0; at < width; at++) costs[at] = (costs[at] ?? 0) + least + at + (least + at < need ? price : 0);
  });
  const total = Math.min(...costs);
  const serving = new Float32Array(needs.length);
  for (let step = needs.length - 1, at = costs.indexOf(total); step >= 0; step--) {
    serving[step] = least + at;
    at = previous[step * width + at] ?? 0;
  }
  const run = runOf(scenario, needs, serving);
  return { ...run, nodeHours: ((total - price * run.violations) * stepMs) / hourMs };
}

function needsOf({ load, stored, learningSteps, least }: Scenario): Float32Array {
  return Float32Array.from(load.subarray(learningSteps), (value, at) =>
    Math.max(least, Math.ceil(value - epsilon), Math.ceil(stored?.[learningSteps + at] ?? 0)),
  );
}

function runOf({ stepMs, resize }: Scenario, needs: Float32Array, nodes: Float32Array): NodeRun {
  let [violations, resizes, copiedShare] = [0, 0, 0];
  nodes.forEach((count, step) => {
    const before = nodes[step - 1] ?? count;
    if (count < (needs[step] ?? 0)) violations++;
    if (count !== before) resizes++;
    copiedShare += (resize.deltaShare * Math.abs(count - before)) / Math.max(count, before);
  });
  return { nodes, nodeHours: nodeHoursOf(nodes, stepMs), violations, resizes, copiedShare };
}
