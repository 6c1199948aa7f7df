// Speeds up a cluster that scales, so that a recorded day still has as many load samples as a real one.

import { fixedNodes } from "../../../src/base/config/policy.js";

/** The sample interval shrinks with the speed, from its default to the minimum that a cluster accepts. */
export const defaultSampleMs = 10_000;
export const maxSpeed = 100;

export function sampleMsAt(speed: number): number {
  return Math.ceil(defaultSampleMs / Math.min(maxSpeed, speed) - 1e-9);
}

/** The default `scaling.horizonMs` in the cluster's time. It also sets how often the reactive policy decides. */
export function scalingHorizonAt(speed: number): number {
  return Math.round((fixedNodes().horizonMs * sampleMsAt(speed)) / defaultSampleMs);
}
