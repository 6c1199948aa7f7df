// Searches a text for many parts in one pass.
// Aho and Corasick, "Efficient string matching: an aid to bibliographic search", 1975.

const root = 0;
const none = -1;

/** A state stands for a beginning of some part. */
export class PartSearch {
  private states = 1;
  /** Each state's first transition. The others are in `branches`, and there are fewer of them than parts. */
  private readonly firstUnit: Uint16Array;
  private readonly firstChild: Int32Array;
  private readonly branches = new Map<number, Map<number, number>>();
  /** The state of the longest proper suffix. */
  private readonly fallback: Int32Array;
  /** The longest part that ends in each state, and the next shorter one for each part. */
  private readonly longest: Int16Array;
  private readonly shorter: Int16Array;

  /** The parts must be distinct. */
  constructor(private readonly parts: readonly string[]) {
    const size = parts.reduce((sum, part) => sum + part.length, 1);
    this.firstUnit = new Uint16Array(size);
    this.firstChild = new Int32Array(size);
    this.fallback = new Int32Array(size);
    this.longest = new Int16Array(size).fill(none);
    this.shorter = new Int16Array(parts.length).fill(none);
    this.longest[root] = parts.indexOf("");
    // States are added in the order of their length, because each depends on shorter ones.
    const open = parts.flatMap((part, index) => (part === "" ? [] : { part, index, state: root }));
    open.sort((a, b) => b.part.length - a.part.length);
    for (let at = 0; open.length > 0; at++) {
      for (const one of open) one.state = this.extend(one.state, one.part.charCodeAt(at));
      for (let last = open.at(-1); last?.part.length === at + 1; last = open.at(-1)) {
        this.shorter[last.index] = this.longest[last.state] as number;
        this.longest[last.state] = last.index;
        open.pop();
      }
    }
  }

  /** For each part, 1 if the text contains it. */
  findIn(text: string): Uint8Array {
    const found = new Uint8Array(this.parts.length);
    for (let at = 0, state = root; ; state = this.next(state, text.charCodeAt(at++))) {
      for (let part = this.longest[state] as number; part !== none && found[part] === 0;) {
        found[part] = 1;
        part = this.shorter[part] as number;
      }
      if (at === text.length) return found;
    }
  }

  /** Returns `root` if there is no such transition. */
  private child(state: number, unit: number): number {
    if (this.firstUnit[state] === unit) return this.firstChild[state] as number;
    return this.branches.get(state)?.get(unit) ?? root;
  }

  private next(from: number, unit: number): number {
    for (let state = from; ; state = this.fallback[state] as number) {
      const child = this.child(state, unit);
      if (child !== root || state === root) return child;
    }
  }

  private extend(state: number, unit: number): number {
    const known = this.child(state, unit);
    if (known !== root) return known;
    const added = this.states++;
    const suffix = state === root ? root : this.next(this.fallback[state] as number, unit);
    this.fallback[added] = suffix;
    this.longest[added] = this.longest[suffix] as number;
    if (this.firstChild[state] === root) {
      this.firstUnit[state] = unit;
      this.firstChild[state] = added;
    } else this.branches.set(state, (this.branches.get(state) ?? new Map<number, number>()).set(unit, added));
    return added;
  }
}
