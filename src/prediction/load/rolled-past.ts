// Assembles load history from roll-ups, and completes it with the slots that only the samples have.
// - Slots in the future or older than the requested history are dropped, so a wrong clock cannot displace real ones.
// - Of a fragment's former tenants, only those listed last are kept.
// - A roll-up replaces an earlier one for the same slots.
// - Roll-ups that were written with another sample interval are resampled.

import { limits } from "../../base/config/limits.js";
import { partsOfKey, type SeriesKey, type Slot } from "./aggregator.js";
import type { Past, PastStretch, TotalStretch } from "./past.js";
import { codeAt, endMsOf, type Rollup, rateOfCode } from "./rollup.js";
import { isTenantGroup } from "./tenant-group.js";
import { surplusTenantSeries } from "./tenant-series.js";

export class RolledPast implements Past {
  private readonly first: number;
  /** These arrays are indexed by slot, from `first`. NaN marks a slot that no roll-up has. */
  private readonly totals: Float32Array;
  private readonly nodes: Float32Array;
  private readonly isPartial: Uint8Array;
  /** One more than the coded rate, or 0 if the series is not listed. */
  private readonly series = new Map<SeriesKey, Uint16Array>();
  private readonly listedTenants = new Map<SeriesKey, { readonly atMs: number }>();
  /** Slots that have samples but no total, because a node's clock was wrong. */
  private readonly unknownTotals = new Set<number>();
  private sampledTotal: PastStretch | undefined;

  constructor(
    private readonly samples: Past,
    private readonly slotMs: number,
    historySlots: number,
    nowMs: number,
    private readonly wants: (key: SeriesKey) => boolean,
  ) {
    this.first = Math.floor(nowMs / slotMs) - historySlots;
    this.totals = new Float32Array(historySlots).fill(Number.NaN);
    this.nodes = new Float32Array(historySlots);
    this.isPartial = new Uint8Array(historySlots);
  }

  addRollup(rollup: Rollup): void {
    const places: [into: number, at: number][] = [];
    for (const [into, at] of this.placesOf(rollup))
      if (typeof rollup.totals[at] === "number") places.push([into, at]);
      else if ((rollup.nodes[at] ?? 0) > 0) this.unknownTotals.add(this.first + into);
    for (const [into, at] of places) {
      if (!Number.isNaN(this.totals[into])) for (const codes of this.series.values()) codes[into] = 0;
      this.totals[into] = rollup.totals[at] ?? Number.NaN;
      this.nodes[into] = rollup.nodes[at] ?? 0;
      this.isPartial[into] = Number(rollup.isPartial);
    }
    if (places.length === 0) return;
    const atMs = endMsOf(rollup);
    const tenantsBefore = this.listedTenants.size;
    for (const [index, key] of rollup.keys.entries()) {
      if (!this.series.has(key) && this.series.size < limits.forecastSeries && this.wants(key))
        this.series.set(key, new Uint16Array(this.totals.length));
      const codes = this.series.get(key);
      if (codes === undefined) continue;
      for (const [into, at] of places) codes[into] = 1 + codeAt(rollup, index, at);
      if (isTenantGroup(partsOfKey(key).group)) this.listedTenants.set(key, { atMs });
    }
    if (this.listedTenants.size === tenantsBefore) return;
    for (const key of surplusTenantSeries(this.listedTenants, atMs, this.slotMs)) {
      this.listedTenants.delete(key);
      this.series.delete(key);
    }
  }

  add(slot: Slot): void {
    this.samples.add(slot);
    this.sampledTotal = undefined;
  }

  keys(): Iterable<SeriesKey> {
    return new Set([...this.series.keys(), ...this.samples.keys()]);
  }

  firstSlot(key: SeriesKey): number {
    const at = this.series.get(key)?.findIndex(Boolean) ?? -1;
    return at < 0 ? this.samples.firstSlot(key) : this.first + at;
  }

  total(): TotalStretch | undefined {
    const sampled = this.samples.total();
    if (sampled !== undefined) for (const slot of this.unknownTotals) sampled.values[slot - sampled.first] = Number.NaN;
    const start = this.totals.findIndex((total) => total >= 0);
    if (start < 0) return sampled;
    const nodes = sampled && { first: sampled.first, values: sampled.nodes };
    return {
      ...this.joined(start, (at) => this.totals[at], sampled),
      nodes: this.joined(start, (at) => this.nodes[at], nodes).values.map((count) => count || 0),
    };
  }

  stretch(key: SeriesKey): PastStretch | undefined {
    const sampled = this.samples.stretch(key);
    const codes = this.series.get(key);
    if (codes === undefined) return sampled;
    const rateAt = (at: number): number => {
      const code = codes[at] ?? 0;
      return code > 0 ? rateOfCode(code - 1) : this.isPartial[at] === 1 ? Number.NaN : 0;
    };
    const start = Math.max(0, codes.findIndex(Boolean));
    return this.joined(start, rateAt, sampled, true);
  }

  /** Pairs of an index into the arrays and the roll-up's slot that contains its middle. */
  private placesOf(rollup: Rollup): [into: number, at: number][] {
    const { first, slotMs } = this;
    const from = Math.max(first, Math.ceil((rollup.first * rollup.slotMs) / slotMs - 0.5));
    const end = Math.min(first + this.totals.length, Math.ceil(endMsOf(rollup) / slotMs - 0.5));
    const places: [number, number][] = [];
    for (let slot = from; slot < end; slot++) {
      const at = Math.floor(((slot + 0.5) * slotMs) / rollup.slotMs) - rollup.first;
      places.push([slot - first, at]);
    }
    return places;
  }

  /**
   * Roll-ups take precedence, because the reading of samples may have begun in the middle of a slot. With `isSeries`,
   * a slot that has samples, but none in `sampled`, is idle.
   */
  private joined(
    start: number,
    rolled: (at: number) => number | undefined,
    sampled: PastStretch | undefined,
    isSeries = false,
  ): PastStretch {
    this.sampledTotal ??= this.samples.total();
    const heard = this.sampledTotal;
    const first = Math.min(this.first + start, sampled?.first ?? Number.POSITIVE_INFINITY);
    const rolledEnd = this.first + this.totals.findLastIndex((total) => total >= 0) + 1;
    const values = new Float32Array(
      Math.max(rolledEnd, heard === undefined ? 0 : heard.first + heard.values.length) - first,
    );
    for (let slot = first; slot < first + values.length; slot++) {
      const value = (this.totals[slot - this.first] ?? -1) >= 0 ? rolled(slot - this.first) : undefined;
      const idle = isSeries && (heard?.values[slot - heard.first] ?? -1) >= 0 ? 0 : Number.NaN;
      values[slot - first] =
        value !== undefined && value >= 0 ? value : (sampled?.values[slot - sampled.first] ?? value ?? idle);
    }
    return { first, values };
  }
}
