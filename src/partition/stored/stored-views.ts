import { assert } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Store } from '../../store/index.ts';
import { decodePosition, type Position, START } from '../codec/record.ts';
import { manifestKey, positionKey } from '../codec/store-key.ts';
import { decodeManifest, IndexRuns, NO_RUNS } from '../indexing/index-runs.ts';
import { DueItems } from '../ttl/due-items.ts';
import type { ExpiryRule } from '../ttl/expiry.ts';
import { CollectionHorizon } from './horizon.ts';

/**
 * Describes what the store holds of one partition. It is read from the store when the partition opens, and
 * the flusher updates it after each batch that it has committed.
 */
export class StoredViews {
  /** The runs of the inverted index. */
  readonly index: IndexRuns;
  /** The writes whose merge state garbage collection may have dropped. */
  readonly horizon: CollectionHorizon;
  /** The expired items that are still in the store. */
  readonly due: DueItems;
  #position: Position;

  constructor(store: Store, partition: PartitionNumber, expiry: ExpiryRule) {
    this.due = new DueItems({ store, partition, expiry });
    const position = store.get(positionKey(partition));
    this.#position = position === undefined ? START : decodePosition(position);
    const manifest = position && store.get(manifestKey(partition));
    this.horizon = CollectionHorizon.load(store, partition);
    this.index = new IndexRuns(manifest === undefined ? NO_RUNS : decodeManifest(manifest));
  }

  /** The log position up to which the store has been written. */
  get position(): Position {
    return this.#position;
  }

  advance(position: Position): void {
    assert(position.lsn >= this.#position.lsn, 'the flushed position only rises');
    this.#position = position;
  }
}
