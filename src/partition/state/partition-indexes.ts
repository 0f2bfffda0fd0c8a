/** A partition's indexing policy, and the vector indexes in memory that follow it. */
import type { Indexer } from '../../index/index.ts';
import type { Position } from '../codec/record.ts';
import { IndexUses } from '../indexing/index-uses.ts';
import { VectorViews } from '../indexing/vector-views.ts';
import type { PartitionOptions } from '../partition-options.ts';

type Options = Pick<PartitionOptions, 'indexer' | 'vectorViews'>;

export class PartitionIndexes {
  readonly uses = new IndexUses();
  readonly #options: Options;
  readonly #applied: Pick<Position, 'lsn' | 'itemCount'>;
  readonly #onGraph: () => void;
  #indexer: Indexer;
  #vectors: VectorViews | undefined;

  /** `onGraph` asks for a flush. */
  constructor(options: Options, applied: Pick<Position, 'lsn' | 'itemCount'>, onGraph: () => void) {
    this.#onGraph = onGraph;
    this.#options = options;
    this.#applied = applied;
    this.#indexer = options.indexer;
    this.#watchVectors();
  }

  get indexer(): Indexer {
    return this.#indexer;
  }

  /** Undefined if the policy has no vector index. */
  get vectors(): VectorViews | undefined {
    return this.#vectors;
  }

  /** The flusher converts the stored index to the new policy in its next batches. */
  follow(indexer: Indexer): void {
    this.#indexer = indexer;
    this.#vectors?.keepOnly(indexer.vectors);
    this.#watchVectors();
  }

  /** Vector indexes track changes by LSN, so they are loaded again after a change that has none. */
  rebuildAfter(change: () => void): void {
    this.#vectors?.close();
    this.#vectors = undefined;
    change();
    this.#watchVectors();
  }

  #watchVectors(): void {
    if (this.#vectors !== undefined || this.#indexer.vectors.length === 0) return;
    const own = {
      start: this.#applied.lsn,
      itemCount: () => this.#applied.itemCount,
      onGraph: this.#onGraph,
    };
    this.#vectors = new VectorViews({ ...this.#options.vectorViews, ...own });
  }
}
