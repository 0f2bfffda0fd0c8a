/**
 * Serves this shard's partitions to a query that runs in another shard. The caller is a `RemoteSource`.
 *
 * An open request waits for the session token, takes a snapshot of one partition, and returns its address.
 * Read requests then advance cursors, count, load items or compute partial groups in that snapshot. If
 * another region had to serve the open request, the reads are forwarded to it.
 */
import type { Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type PartitionHost, rulesOfCoverage, type SourceView } from '../../partition/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { ItemNumber, QuerySource, SourceItem } from '../../scan/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { rangeGone } from '../catalog/region-partitions.ts';
import { headOf, sessionDemand } from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { Forwarder } from '../links/forwarder.ts';
import type { FeedResult } from '../messages.ts';
import { indexingLimit } from '../requests/indexing-backlog.ts';
import { beginPace, type Pace } from '../requests/pace.ts';
import { ResumableWork, SUSPENDED } from '../requests/resumable-work.ts';
import type {
  GroupingOutcome,
  OpenedSnapshot,
  OpenRequest,
  ReadRequest,
  SnapshotRead,
  SnapshotRequest,
  SnapshotResult,
} from '../snapshot-protocol.ts';
import type { OpenTransactions } from '../transactions/open-transactions.ts';
import { openLiveCells } from './live-cell-source.ts';
import { groupPartition } from './partition-groups.ts';

export interface SnapshotServerOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly host: Pick<PartitionHost, 'openSource'>;
  readonly forwarder: Forwarder;
  readonly transactions: OpenTransactions;
  readonly operationTimeoutMs: number;
}

interface HeldCursor {
  readonly cursor: { next(count: number): Promise<unknown>; close(): Promise<void> };
  sequence: number;
}

interface HeldSnapshot {
  readonly handle: ContainerHandle;
  readonly source: QuerySource;
  readonly page: FeedResult;
  readonly cursors: Map<number, HeldCursor>;
  readonly running: Set<Promise<unknown>>;
  cancelExpiry: () => void;
  /** Suspended until the other shard asks again. */
  grouping?: ResumableWork<GroupingOutcome> | undefined;
}

/** A `load` ends with the item that reaches this size. */
const LOAD_BYTES = 8 << 20;
const LOAD_BATCH_SIZE = 64;
/** Short, because the other shard can suspend its own query only between two slices. */
const GROUPING_SLICE_SHARE = 0.1;

/** Holds snapshots for other shards, until they close them or leave them unread for a whole timeout. */
export class SnapshotServer {
  readonly #options: SnapshotServerOptions;
  readonly #turns: CooperativeScheduler;
  readonly #held = new Map<string, HeldSnapshot>();

  constructor(options: SnapshotServerOptions) {
    this.#options = options;
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  /** @throws DatabaseError `PartitionKeyRangeGone` if the snapshot is lost: the caller restarts its page. */
  async serve(request: SnapshotRequest, items: ItemOperations): Promise<SnapshotResult> {
    const { runtime, region, forwarder, operationTimeoutMs } = this.#options;
    if (!('read' in request)) return this.#open(request, items);
    if (request.region !== region) {
      const call = { kind: 'snapshot', request } as const;
      return (await forwarder.call(request.region, call, operationTimeoutMs)) as SnapshotResult;
    }
    const held = this.#held.get(request.id);
    if (held === undefined) throw snapshotLost();
    held.cancelExpiry();
    held.cancelExpiry = runtime.after(operationTimeoutMs, () => void this.#release(request.id));
    const reading = this.#read(held, request);
    held.running.add(reading);
    try {
      return { ...held.page, value: await reading };
    } finally {
      held.running.delete(reading);
    }
  }

  stop(): void {
    for (const id of this.#held.keys()) void this.#release(id);
  }

  async #open(request: OpenRequest, items: ItemOperations): Promise<SnapshotResult> {
    const { runtime, region, directory, containers, host, transactions, operationTimeoutMs } = this.#options;
    const { path, epkRange, withUnindexed, transaction } = request;
    const onIndexing = indexingLimit(this.#options, beginPace(this.#options, this.#turns));
    const handle = items.owner(path, request);
    const record = partitionFor(handle, epkRange.min);
    if (record.range.min !== epkRange.min || record.range.max !== epkRange.max) throw rangeGone();
    const partition = await containers.partition(handle, record);
    const demand = sessionDemand(record, request);
    if (demand !== undefined && !partition.vector.coversAll(demand)) {
      const outcome = await items.reach({ partition, demand, request, call: { kind: 'snapshot', request } });
      if (outcome === false) throw items.sessionNotAvailable({ handle, record, partition });
      if (outcome !== true) return outcome as SnapshotResult;
    }
    containers.requireOpen(handle, record, partition);
    const open = (view?: SourceView) =>
      host.openSource(partition, {
        ...view,
        withUnindexed,
        onIndexing,
        ...(transaction && {
          overlayNow: () => transactions.get(transaction).overlay(partition),
        }),
      });
    const { cells } = request;
    const source = await (cells
      ? openLiveCells(handle, partition, cells, { open, turn: this.#turns.begin() })
      : open());
    const head = headOf(directory.state, handle, record, partition, 0);
    const page = { ...head, rows: [], continuation: undefined, metrics: undefined };
    const id = runtime.uuid();
    const cancelExpiry = runtime.after(operationTimeoutMs, () => void this.#release(id));
    this.#held.set(id, { handle, source, page, cursors: new Map(), running: new Set(), cancelExpiry });
    const value: OpenedSnapshot = {
      address: { id, region, shard: directory.state.shard ?? 0 },
      // The same LSN stands for other writes in another region.
      state: `${region} ${source.state}`,
      indexRules: rulesOfCoverage(source.indexer),
      itemCount: source.estimate(undefined).atMost,
    };
    return { ...page, value };
  }

  async #read(held: HeldSnapshot, { id, read, closed }: ReadRequest): Promise<unknown> {
    const { source, cursors } = held;
    for (const number of closed) {
      const open = cursors.get(number);
      cursors.delete(number);
      await open?.cursor.close();
    }
    switch (read.kind) {
      case 'next':
        return advance(source, cursors, read);
      case 'count':
        return source.count(read.scope);
      case 'nearest':
        return source.nearest?.(read.request);
      case 'load':
        return loadSome(source, read.numbers);
      case 'group':
        return this.#group(held, read);
      case 'close':
        return void this.#release(id);
    }
  }

  async #group(held: HeldSnapshot, read: Extract<SnapshotRead, { kind: 'group' }>): Promise<GroupingOutcome> {
    const { runtime } = this.#options;
    const { handle, source } = held;
    const begin = (pace: Pace) => groupPartition({ runtime, handle, pace }, source, read.task);
    const pace = beginPace(this.#options, this.#turns);
    if (read.isResumable !== true) return begin(pace);
    const work = held.grouping ?? new ResumableWork<GroupingOutcome>(pace, GROUPING_SLICE_SHARE, begin);
    held.grouping = undefined;
    const outcome = await work.run(pace);
    if (outcome !== SUSPENDED) return outcome;
    // If the network duplicated the call, the task was started twice. Keep only one run.
    const other = (held as HeldSnapshot).grouping;
    held.grouping = work;
    await other?.abandon();
    return 'pending';
  }

  /** Never rejects: a failed store reports itself. */
  async #release(id: string): Promise<void> {
    const held = this.#held.get(id);
    if (held === undefined) return;
    this.#held.delete(id);
    held.cancelExpiry();
    await Promise.allSettled(held.running);
    await held.grouping?.abandon();
    await Promise.allSettled([...held.cursors.values()].map(({ cursor }) => cursor.close()));
    await held.source.close().catch(() => undefined);
  }
}

function snapshotLost(): DatabaseError {
  return new DatabaseError('PartitionKeyRangeGone', "The partition's shard was interrupted during the read.");
}

function advance(
  source: QuerySource,
  cursors: Map<number, HeldCursor>,
  { cursor, scan, sequence, count }: Extract<SnapshotRead, { kind: 'next' }>,
): Promise<unknown> {
  const held = cursors.get(cursor) ?? {
    cursor: scan.method === 'scanNumbers' ? source.scanNumbers(scan.scope) : source[scan.method](scan.scope),
    sequence: 0,
  };
  cursors.set(cursor, held);
  if (held.sequence++ !== sequence) throw snapshotLost();
  return held.cursor.next(count);
}

async function loadSome(
  source: QuerySource,
  numbers: readonly ItemNumber[],
): Promise<(SourceItem | undefined)[]> {
  const items: (SourceItem | undefined)[] = [];
  let bytes = 0;
  for (let from = 0; from < numbers.length; from += LOAD_BATCH_SIZE) {
    for (const item of await source.load(numbers.slice(from, from + LOAD_BATCH_SIZE))) {
      items.push(item && { number: item.number, text: item.text, epk: item.epk });
      bytes += item?.text.length ?? 0;
      if (bytes >= LOAD_BYTES) return items;
    }
  }
  return items;
}
