/** Turns what the flusher has taken from a partition into the writes of a store batch. */
import { isDeepStrictEqual } from 'node:util';
import { finishInTurns } from '../../base/index.ts';
import { type Indexer, PostingGatherer } from '../../index/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import { encodePosition, encodeVector, type Position } from '../codec/record.ts';
import {
  checkpointKey,
  heardKey,
  horizonKey,
  manifestKey,
  partitionBounds,
  positionKey,
} from '../codec/store-key.ts';
import type { DirtyItem } from '../dirty/dirty-item.ts';
import { listChanged } from '../indexing/graph-directory.ts';
import { encodeManifest, type IndexRules, type IndexRun } from '../indexing/index-runs.ts';
import { indexerOf, indexersByNumber } from '../indexing/mixed-rules.ts';
import { type SavedGraph, writeGraph } from '../indexing/stored-vectors.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import type { RetryChanges } from '../state/retry-table.ts';
import { encodeHorizon, type Horizon } from '../stored/horizon.ts';
import { LinkChanges } from '../stored/inherited-links.ts';
import { type ClaimChanges, writeClaims } from '../unique/unique-index.ts';
import { convertSome } from './index-conversion.ts';
import { isLarge, postingSteps, RUN_POSTINGS, writePostings, writeRun, writeViews } from './view-writes.ts';

type Turn = () => Promise<void>;

export interface FlushBatch {
  readonly partition: FlushablePartition;
  readonly position: Position;
  /** The partition's indexer when the batch was taken. */
  readonly indexer: Indexer;
  readonly changes: readonly DirtyItem[];
  /** Undefined when the container has no unique keys. */
  readonly claims: ClaimChanges | undefined;
  readonly retries: RetryChanges | undefined;
  /** Undefined if the store already has the current horizon. */
  readonly horizon: Horizon | undefined;
  readonly graphs: readonly SavedGraph[];
}

/** Captures everything of one partition that the store lacks at this moment. */
export function takeBatch(partition: FlushablePartition): FlushBatch {
  const changes = partition.items.dirty.feed();
  const position = partition.applied.copy();
  const claims = partition.items.unique?.takeChanges();
  const retries = partition.retries.takeChanges();
  const { indexer } = partition.indexes;
  const { horizon } = partition.stored;
  partition.stored.index.firstRules ??= indexer.rules;
  const graphs = partition.indexes.vectors?.takeGraphs() ?? [];
  return { partition, position, changes, claims, retries, indexer, horizon: horizon.unfed, graphs };
}

export class BatchWriter {
  readonly #store: Store;
  /** Empty between index runs. */
  #postings = new PostingGatherer();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Appends the items, their postings and the position to `batch`. It takes one call at a time. */
  async write(
    { partition, position, changes, indexer, claims, retries, horizon, graphs }: FlushBatch,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<void> {
    const { number } = partition;
    const { index } = partition.stored;
    const added: IndexRun[] = [];
    listInDirectories({ partition, changes, indexer }, this.#store, batch);
    const rules = await this.#convert(partition, indexer, added, batch, turn);
    const indexerAt = indexersByNumber(rules, indexer);
    const expiry = partition.expiry.isIndexed ? partition.expiry.basis : undefined;
    const postings = this.#postings;
    const links = new LinkChanges();
    const indexing = { indexerOf: indexerAt, expiry, postings, links };
    for (const change of changes) {
      await turn();
      const versions = { before: change.viewStored(), after: change.view() };
      writeViews(number, versions, indexing, batch);
      if (!isLarge(versions)) writePostings(versions, indexing);
      else await finishInTurns(postingSteps({ ...versions, after: change.peek() }, indexing), turn);
      if (postings.size >= RUN_POSTINGS) added.push(await this.#writeRun(partition, postings, batch, turn));
    }
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch, turn));
    if (added.length > 0 || index.hasFinished || !isDeepStrictEqual(rules, index.committed.rules)) {
      batch.set(manifestKey(number), encodeManifest(index.propose(added, rules)));
    }
    for (const { lsn, vector } of partition.durable.positions.after(partition.stored.position.lsn)) {
      batch.set(checkpointKey(number, lsn), encodeVector(vector));
    }
    links.write(number, batch);
    for (const graph of graphs) writeGraph(number, graph, this.#store, batch);
    if (claims !== undefined) writeClaims(number, claims, batch);
    if (partition.applied.isUnfinished) await partition.applied.unfinished;
    if (retries !== undefined) await partition.retries.write(retries, position.time, batch);
    if (horizon !== undefined) batch.set(horizonKey(number), encodeHorizon(horizon));
    const { heard } = partition.stored.horizon;
    if (heard !== undefined) batch.set(heardKey(number), encodeHorizon(heard));
    batch.set(positionKey(number), encodePosition(position));
  }

  /** Takes back what `write` has added for a partition, also if it has failed. */
  retract({ number }: FlushablePartition, batch: StoreBatch): void {
    const { from, to } = partitionBounds(number);
    batch.retract(from, to);
    this.#postings = new PostingGatherer();
  }

  async #convert(
    partition: FlushablePartition,
    indexer: Indexer,
    added: IndexRun[],
    batch: StoreBatch,
    turn: Turn,
  ): Promise<IndexRules> {
    const { rules: known } = partition.stored.index.committed;
    if (known !== undefined && known.conversion === undefined && known.rules === indexer.rules) return known;
    const postings = this.#postings;
    const rules = await convertSome(partition, indexer, this.#store, { postings, batch }, turn);
    if (!postings.isEmpty) added.push(await this.#writeRun(partition, postings, batch, turn));
    return rules;
  }

  #writeRun(
    { number, stored: { index } }: FlushablePartition,
    postings: PostingGatherer,
    batch: StoreBatch,
    turn: Turn,
  ): Promise<IndexRun> {
    return writeRun({ number, id: index.takeId() }, postings, batch, turn);
  }
}

/** Only the vector indexes of the stored rules can have a saved graph. */
function listInDirectories(
  { partition, changes, indexer }: Pick<FlushBatch, 'partition' | 'changes' | 'indexer'>,
  store: Store,
  batch: StoreBatch,
): void {
  const numbersOf = () => changes.flatMap(({ number, storedNumber }) => number ?? storedNumber ?? []);
  const { rules } = partition.stored.index.committed;
  for (const rule of indexerOf(rules?.rules ?? indexer.rules, indexer).vectors)
    listChanged({ partition: partition.number, rule, store }, numbersOf, batch);
}
