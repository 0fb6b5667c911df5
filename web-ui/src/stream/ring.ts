// The events that a list keeps, bounded in number and in characters. They are numbered without gaps from `first` to
// before `n`. New ones push the oldest out. Older ones are taken only while there is room.
import type { ListEvent } from "../events/stored.ts";

export const byTime = (a: ListEvent, b: ListEvent) => a.timestamp_ms - b.timestamp_ms;

export class Ring {
  n: number;
  first: number;
  forgotten = 0;
  private chars = 0;
  private kept: (ListEvent | undefined)[];
  constructor(
    readonly most: number,
    readonly charsMost: number,
  ) {
    this.kept = new Array<ListEvent | undefined>(most);
    this.n = this.first = most; // so that the numbers of older events are never negative
  }
  push(e: ListEvent) {
    if (this.n - this.first === this.most) this.shift();
    this.kept[this.n++ % this.most] = e;
    this.chars += e.value.length;
    while (this.chars > this.charsMost && this.first < this.n - 1) this.shift();
  }
  // False: there is no room, or it would stand next to a gap.
  unshift(e: ListEvent): boolean {
    if (this.forgotten > 0 || this.n - this.first === this.most || this.chars > this.charsMost) return false;
    this.kept[--this.first % this.most] = e;
    this.chars += e.value.length;
    return true;
  }
  get(i: number): ListEvent | undefined {
    return i >= this.first && i < this.n ? this.kept[i % this.most] : undefined;
  }
  slice(from: number, to: number): ListEvent[] {
    const start = Math.max(from, this.first);
    return Array.from({ length: Math.max(to - start, 0) }, (_, i) => this.get(start + i)!);
  }
  // Orders the events before `to` by time. Those before `from` are in order already, so most of them stay untouched.
  sort(from: number, to: number) {
    const earliest = this.slice(from, to).reduce((ms, e) => Math.min(ms, e.timestamp_ms), Infinity);
    let at = Math.max(from, this.first);
    while (at > this.first && this.get(at - 1)!.timestamp_ms > earliest) at--;
    for (const e of this.slice(at, to).sort(byTime)) this.kept[at++ % this.most] = e;
  }
  clear() {
    this.kept.fill(undefined);
    this.first = this.n = this.most;
    this.forgotten = this.chars = 0;
  }
  private shift() {
    const at = this.first++ % this.most;
    this.chars -= this.kept[at]!.value.length;
    this.kept[at] = undefined;
    this.forgotten++;
  }
}
