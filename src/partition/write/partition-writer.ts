import type { StoredPut } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { Decision, Intent, WriteOutcome } from './intent.ts';
import type { UniqueKeyChanges } from './key-changes.ts';
import type { LocalWrites } from './local-writes.ts';
import type { ReplayRules } from './replay-rules.ts';
import type { Sequencer } from './sequencer.ts';

/** A partition, for the writes that originate in this region. */
export interface PartitionWriter extends PartitionReader {
  readonly modelKeys: UniqueKeyChanges;
  readonly replay: ReplayRules;
  /**
   * Atomically calls `decide` with the visible item and applies the intent that it returns. Resolves when the
   * write is durable. An error from `decide` reaches the caller only once the state that it saw is durable.
   */
  write(
    key: ItemKey,
    decide: (visible: StoredPut | undefined) => Intent,
    decision?: Decision,
  ): Promise<WriteOutcome>;
  readonly writes: Pick<
    LocalWrites,
    | 'begin'
    | 'follow'
    | 'chunks'
    | 'commitPoint'
    | 'admit'
    | 'headOf'
    | 'admitEntry'
    | 'changeSteps'
    | 'expire'
    | 'reportVisibility'
    | 'deleteKey'
    | 'deleteHidden'
  >;
  readonly sequencer: Sequencer;
  /** One for each batch of other regions' large entries that is being merged. They never reject. */
  readonly arrivals: Set<Promise<void>>;
}
