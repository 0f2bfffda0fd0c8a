import type { ContainerRecord, ListedRange } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { MoveLinks } from './shard-moves.ts';

const KEPT_MS = 60_000;

/** The sizes of ranges in other shards, as those shards have reported them in the last minute. */
export class RangeSizes {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #ask: MoveLinks['askBytes'];
  /** By container and range, oldest first. */
  readonly #known = new Map<string, { readonly askedMs: number; bytes?: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, ask: MoveLinks['askBytes']) {
    this.#runtime = runtime;
    this.#ask = ask;
  }

  /** Undefined until the range's shard has answered; the first call asks it. */
  bytesIn(container: ContainerRecord, range: ListedRange): number | undefined {
    const nowMs = this.#runtime.monotonicMs();
    for (const [name, { askedMs }] of this.#known) {
      if (nowMs - askedMs < KEPT_MS) break;
      this.#known.delete(name);
    }
    const name = `${container.rid} ${range.id}`;
    if (!this.#known.has(name)) {
      const size: { askedMs: number; bytes?: number } = { askedMs: nowMs };
      this.#known.set(name, size);
      void this.#ask(container, range).then((bytes) => {
        if (bytes === undefined) this.#known.delete(name);
        else size.bytes = bytes;
      });
    }
    return this.#known.get(name)?.bytes;
  }
}
