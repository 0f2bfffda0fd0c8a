import type { Runtime } from '../../runtime/index.ts';

/** A view that was not searched for this long gives up its memory to one that needs it. */
const IDLE_MS = 60_000;

export interface MemoryUser {
  readonly bytes: number;
  /** Whether a query is using it or waiting for it. */
  readonly isBusy: boolean;
  clear(): void;
}

/**
 * The memory budget for the vector views of all partitions of a node. Views that are in use keep what they
 * have: a query of several partitions would otherwise evict each view just before it needs it again.
 */
export class VectorMemory {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #bytesMax: number;
  /** The time of each view's last use, oldest first. */
  readonly #usedMs = new Map<MemoryUser, number>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, bytesMax: number) {
    this.#runtime = runtime;
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    let bytes = 0;
    for (const view of this.#usedMs.keys()) bytes += view.bytes;
    return bytes;
  }

  noteUse(view: MemoryUser): void {
    this.#usedMs.delete(view);
    this.#usedMs.set(view, this.#runtime.monotonicMs());
  }

  /** Whether `more` bytes fit. It evicts idle views to make room for them. */
  makeRoom(more: number): boolean {
    const nowMs = this.#runtime.monotonicMs();
    let lacking = this.bytes + more - this.#bytesMax;
    for (const [view, usedMs] of this.#usedMs) {
      if (lacking <= 0 || nowMs - usedMs < IDLE_MS) break;
      if (view.isBusy) continue;
      lacking -= view.bytes;
      this.forget(view);
    }
    return lacking <= 0;
  }

  forget(view: MemoryUser): void {
    this.#usedMs.delete(view);
    view.clear();
  }
}
