// A FIFO queue that tracks the total size of its items.

export class SizedQueue<Item extends { readonly bytes: number }> {
  private queued: Item[] = [];
  private totalBytes = 0;

  get items(): readonly Item[] {
    return this.queued;
  }

  get length(): number {
    return this.queued.length;
  }

  get bytes(): number {
    return this.totalBytes;
  }

  push(item: Item): void {
    this.queued.push(item);
    this.totalBytes += item.bytes;
  }

  shift(): Item | undefined {
    const item = this.queued.shift();
    this.totalBytes -= item?.bytes ?? 0;
    return item;
  }

  /** Returns items to the front of the queue, in their order. */
  prepend(items: readonly Item[]): void {
    if (items.length === 0) return;
    this.queued = [...items, ...this.queued];
    for (const { bytes } of items) this.totalBytes += bytes;
  }

  /** Removes and returns the first `count` items, by default all. */
  take(count: number = this.queued.length): readonly Item[] {
    const taken = this.queued.splice(0, count);
    for (const { bytes } of taken) this.totalBytes -= bytes;
    return taken;
  }

  /** Removes and returns the matching items. */
  takeWhere(matches: (item: Item) => boolean): readonly Item[] {
    const taken: Item[] = [];
    for (const item of this.take()) {
      if (matches(item)) taken.push(item);
      else this.push(item);
    }
    return taken;
  }

  /** Drops the oldest items until both limits hold. */
  trim(maxLength: number, maxBytes: number): void {
    while (this.queued.length > maxLength || this.totalBytes > maxBytes) this.shift();
  }
}
