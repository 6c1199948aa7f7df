// Polls where a launch's fragments are, and collects every move and handover.

import type { Client, FragmentInfo } from "../../../cluster/client/index.js";
import { hotTenant, tableName } from "./conditions.js";

export interface Transfer {
  readonly atMs: number;
  readonly fragment: number;
  readonly from: string;
  readonly to: string;
  readonly why: string;
}

export class Placement {
  fragments: readonly FragmentInfo[] = [];
  /** In the order in which they were noticed. */
  readonly transfers: Transfer[] = [];
  private readonly seenMoves = new Set<number>();
  /** The moves whose change of primary has not been seen yet, as `fragment node`. */
  private readonly awaited = new Set<string>();

  constructor(private readonly client: Client) {}

  async poll(): Promise<void> {
    const fragments = await this.client.cluster.fragments(tableName);
    for (const { move, startedMs, fragment, from, to, role, why, cause } of await this.client.cluster.moves(true)) {
      if (this.seenMoves.has(move)) continue;
      this.seenMoves.add(move);
      if (role) this.awaited.add(`${fragment} ${to}`);
      this.transfers.push({ atMs: startedMs, fragment, from, to, why: why || cause });
    }
    const before = new Map(this.fragments.map(({ id, primary }) => [id, primary]));
    for (const { id, primary: to } of fragments) {
      const from = before.get(id) ?? to;
      if (from !== to && !this.awaited.delete(`${id} ${to}`))
        this.transfers.push({ atMs: Date.now(), fragment: id, from, to, why: "a new primary without a move" });
    }
    this.fragments = fragments;
  }
}

/** How many fragments hold rows of the hot tenant. */
export function hotFragments(fragments: readonly Pick<FragmentInfo, "from">[]): number {
  return 1 + fragments.filter(({ from }) => isInsideHotTenant(from)).length;
}

/** How many nodes are primary for the hot tenant. */
export function hotNodes(fragments: readonly FragmentInfo[]): number {
  const own = fragments.filter(({ from, to }) => isInsideHotTenant(from) || isInsideHotTenant(to));
  return Math.max(1, new Set(own.map(({ primary }) => primary)).size);
}

/** In a hash table, such a bound is hexadecimal: four bytes of hash, a type code, the tenant and a sort key. */
function isInsideHotTenant(bound: FragmentInfo["from"]): boolean {
  const hex = Buffer.from(hotTenant).toString("hex");
  return new RegExp(`^(${hotTenant}/.|0x[0-9a-f]{10}${hex}00.)`).test(String(bound));
}
