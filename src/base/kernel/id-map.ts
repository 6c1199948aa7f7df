// A map of in-flight requests, messages or jobs, keyed by increasing ids.
// It replaces `Map` under high churn. When V8 rehashes a Map, the old table keeps its contents and a link to the new
// one. Once such a table reaches the old generation, all later tables and their values survive until a full collection.
// - Ids are stored in a ring. The few long-lived ids whose slot is needed again move to an overflow Map.
// - The ring grows to twice the number of entries, up to a limit.

/** Ids are unique integers from 0 to 2^53 and should arrive roughly in order. */
export class IdMap<T> {
  private ids: number[] = [];
  private values: (T | undefined)[] = [];
  private mask = -1;
  private inRing = 0;
  private readonly late = new Map<number, T>();

  get size(): number {
    return this.inRing + this.late.size;
  }

  has(id: number): boolean {
    return (id >= 0 && this.ids[id & this.mask] === id) || this.late.has(id);
  }

  get(id: number): T | undefined {
    const at = id & this.mask;
    if (this.ids[at] === id) return this.values[at];
    return this.late.size === 0 ? undefined : this.late.get(id);
  }

  set(id: number, value: T): void {
    if (this.late.size > 0 && this.late.has(id)) {
      this.late.set(id, value);
      return;
    }
    if (2 * this.inRing >= this.ids.length && this.ids.length < maxSlots) this.grow();
    this.place(id, value);
  }

  /** Returns whether the id was present. */
  delete(id: number): boolean {
    const at = id & this.mask;
    if (id < 0 || this.ids[at] !== id) return this.late.size > 0 && this.late.delete(id);
    this.ids[at] = emptySlot;
    this.values[at] = undefined;
    this.inRing--;
    return true;
  }

  /** A snapshot of the entries, beginning with those in the overflow Map. */
  entries(): [id: number, value: T][] {
    const all = [...this.late];
    for (const [at, id] of this.ids.entries()) if (id !== emptySlot) all.push([id, this.values[at] as T]);
    return all;
  }

  private place(id: number, value: T): void {
    const at = id & this.mask;
    const held = this.ids[at] as number;
    if (held === emptySlot) this.inRing++;
    else if (held !== id) this.late.set(held, this.values[at] as T);
    this.ids[at] = id;
    this.values[at] = value;
  }

  private grow(): void {
    const { ids, values } = this;
    const places = Math.max(minSlots, 2 * ids.length);
    this.ids = new Array<number>(places).fill(emptySlot);
    this.values = new Array<T | undefined>(places).fill(undefined);
    this.mask = places - 1;
    this.inRing = 0;
    for (const [at, id] of ids.entries()) if (id !== emptySlot) this.place(id, values[at] as T);
  }
}

const emptySlot = -1;
const minSlots = 8;
const maxSlots = 65_536;
