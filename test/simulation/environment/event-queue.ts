/** Something that happens at a moment of simulated time. */
export interface TimedEvent {
  /** Simulated milliseconds since the start. */
  readonly atMs: number;
  /** Order of events of one moment; unique. */
  readonly sequence: number;
}

/** Events by (atMs, sequence), earliest first: a binary heap, and a row for those of the present moment. */
export class EventQueue<E extends TimedEvent> {
  readonly #heap: E[] = [];
  /** In order. Half of all events are due at once, and would go all the way up the heap and down again. */
  readonly #row: E[] = [];
  /** Of the event that was taken last. */
  #nowMs = 0;

  peek(): E | undefined {
    const soonest = this.#heap[0];
    const due = this.#row[0];
    return due === undefined || (soonest !== undefined && isBefore(soonest, due)) ? soonest : due;
  }

  push(event: E): void {
    const last = this.#row.at(-1);
    if (event.atMs === this.#nowMs && (last === undefined || isBefore(last, event))) this.#row.push(event);
    else this.#raise(event);
  }

  pop(): E | undefined {
    const first = this.peek();
    if (first === undefined) return undefined;
    this.#nowMs = first.atMs;
    return first === this.#row[0] ? this.#row.shift() : this.#popHeap();
  }

  #raise(event: E): void {
    const heap = this.#heap;
    let place = heap.length;
    heap.push(event);
    while (place > 0) {
      const above = (place - 1) >> 1;
      const parent = heap[above] as E;
      if (isBefore(parent, event)) break;
      heap[place] = parent;
      place = above;
    }
    heap[place] = event;
  }

  #popHeap(): E | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let place = 0;
    for (;;) {
      const left = 2 * place + 1;
      if (left >= heap.length) break;
      const right = left + 1;
      const below = right < heap.length && isBefore(heap[right] as E, heap[left] as E) ? right : left;
      if (isBefore(last, heap[below] as E)) break;
      heap[place] = heap[below] as E;
      place = below;
    }
    heap[place] = last;
    return first;
  }
}

function isBefore(a: TimedEvent, b: TimedEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);
}
