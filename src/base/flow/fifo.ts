// A queue with constant-time removal at the head. `Array.shift` takes linear time on large arrays.

const compactionThreshold = 1024;

export class Fifo<T> {
  private items: (T | undefined)[] = [];
  private head = 0;

  get length(): number {
    return this.items.length - this.head;
  }

  get first(): T | undefined {
    return this.items[this.head];
  }

  push(item: T): void {
    this.items.push(item);
  }

  /** Inserts the item behind the first `ahead` items. */
  insert(ahead: number, item: T): void {
    this.items.splice(this.head + ahead, 0, item);
  }

  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.items[this.head];
    this.items[this.head++] = undefined;
    if (this.head >= compactionThreshold && this.head >= this.length) {
      this.items = this.items.slice(this.head);
      this.head = 0;
    }
    return item;
  }

  /** Removes and returns the matching items. */
  extract(matches: (item: T) => boolean): T[] {
    const extracted: T[] = [];
    const kept: T[] = [];
    for (const item of this.items) if (item !== undefined) (matches(item) ? extracted : kept).push(item);
    this.items = kept;
    this.head = 0;
    return extracted;
  }
}
