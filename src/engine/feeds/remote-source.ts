/**
 * Lets a query read a partition of another shard as if it were local. That shard holds a snapshot for the
 * length of one page, and each method here is one or more calls to it.
 *
 * To save round trips, a cursor is opened by its first `next`, and its closing is reported with the next
 * call. The last call, `close`, tells the shard how many request units of the page to charge to its budget.
 *
 * A charge whose `close` is lost is not paid.
 */
import { coverageOfRules } from '../../partition/index.ts';
import type {
  IndexScan,
  IndexScope,
  ItemNumber,
  NearestRequest,
  NumberCursor,
  Posting,
  PostingCursor,
  QuerySource,
  SourceItem,
  ValueCursor,
} from '../../scan/index.ts';
import type { PartialGroups } from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { OtherShards } from '../items-interface.ts';
import { loadCharge } from '../requests/charge.ts';
import type {
  CursorScan,
  GroupingOutcome,
  GroupingTask,
  OpenedSnapshot,
  OpenRequest,
  SnapshotRead,
  SnapshotResult,
} from '../snapshot-protocol.ts';

export class RemoteSource implements QuerySource {
  readonly indexer: QuerySource['indexer'];
  readonly state: string;
  readonly sessionToken: string;
  /** A local partition of the same container. Estimates are synchronous, so they scale its statistics. */
  sample: QuerySource | undefined;
  /** The request units that the partition's shard is charged when the source closes. */
  due = 0;
  #loadCharge = 0;
  readonly #request: OpenRequest;
  readonly #itemCount: number;
  readonly #send: (read: SnapshotRead, closed: number[]) => Promise<SnapshotResult>;
  readonly #closed: number[] = [];
  #cursorCount = 0;

  static async open(
    shards: OtherShards,
    handle: ContainerHandle,
    request: OpenRequest,
  ): Promise<RemoteSource> {
    return new RemoteSource(shards, handle, request, await shards.snapshot(request));
  }

  constructor(shards: OtherShards, handle: ContainerHandle, request: OpenRequest, opened: SnapshotResult) {
    const { path } = request;
    this.#request = request;
    const { address, state, indexRules, itemCount } = opened.value as OpenedSnapshot;
    this.indexer = coverageOfRules(indexRules, handle.indexer);
    this.state = state;
    this.sessionToken = opened.sessionToken;
    this.#itemCount = itemCount;
    this.#send = (read, closed) => shards.snapshot({ ...address, path, read, closed });
  }

  /** The charge for the items that the partition's shard has loaded so far. */
  get loadCharge(): number {
    return this.#loadCharge;
  }

  scanIndex(scan: IndexScan): PostingCursor {
    return this.#listCursor<Posting>({ method: 'scanIndex', scope: plainScan(scan) });
  }

  scanIndexNumbers(scan: IndexScan): NumberCursor {
    return this.#listCursor<ItemNumber>({ method: 'scanIndexNumbers', scope: plainScan(scan) });
  }

  scanValues(scan: IndexScope): ValueCursor {
    return this.#cursor({ method: 'scanValues', scope: plainScan(scan) });
  }

  scanNumbers({
    epkRange,
    after = -1,
    isBare = false,
  }: Parameters<QuerySource['scanNumbers']>[0]): NumberCursor {
    const scope = { after, isBare, ...(epkRange && { epkRange }) };
    return this.#listCursor<ItemNumber>({ method: 'scanNumbers', scope });
  }

  count(scope?: IndexScope): Promise<number> {
    return this.#read({ kind: 'count', scope: scope && plainScan(scope) });
  }

  estimate(scope: Parameters<QuerySource['estimate']>[0]): ReturnType<QuerySource['estimate']> {
    const sampleSize = this.sample?.estimate(undefined).atMost ?? 0;
    const sampled = scope !== undefined && 'pathId' in scope ? this.sample?.estimate(scope) : undefined;
    const share = sampled === undefined || sampleSize === 0 ? 1 : sampled.atMost / sampleSize;
    return { atLeast: 0, atMost: Math.ceil(share * this.#itemCount) };
  }

  nearest(request: NearestRequest): ReturnType<NonNullable<QuerySource['nearest']>> {
    return this.#read({ kind: 'nearest', request });
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    let items: (SourceItem | undefined)[] = [];
    while (items.length < numbers.length)
      items = items.concat(
        await this.#read<typeof items>({ kind: 'load', numbers: numbers.slice(items.length) }),
      );
    for (const item of items) if (item !== undefined) this.#loadCharge += loadCharge(1, item.text.length);
    return items;
  }

  /** Filters and aggregates in the partition's own shard, in slices with a `turn` between them. */
  async group(task: GroupingTask, turn: () => Promise<void>): Promise<PartialGroups | undefined> {
    const slice = () => this.#read<GroupingOutcome>({ kind: 'group', task, isResumable: true });
    let groups = await slice();
    while (groups === 'pending') groups = await turn().then(slice);
    if (groups !== undefined) this.#loadCharge += loadCharge(groups.retrievedCount, groups.retrievedBytes);
    return groups;
  }

  /** Postpones the snapshot's expiry. If that fails, the next read reports it. */
  renew(): void {
    this.#send({ kind: 'load', numbers: [] }, []).catch(() => undefined);
  }

  /** Does not wait: a snapshot expires if this message is lost. */
  async close(): Promise<void> {
    const { epkRange, priority, bucket } = this.#request;
    const bill = { charge: this.due, epkRange, ...(priority && { priority }), ...(bucket && { bucket }) };
    this.#read({ kind: 'close', ...(this.due > 0 && { bill }) }).catch(() => undefined);
  }

  async #read<T>(read: SnapshotRead): Promise<T> {
    return (await this.#send(read, this.#closed.splice(0))).value as T;
  }

  #cursor<T>(scan: CursorScan) {
    const cursor = this.#cursorCount++;
    let sequence = 0;
    return {
      next: (count: number) => this.#read<T>({ kind: 'next', cursor, scan, sequence: sequence++, count }),
      close: async () => void this.#closed.push(cursor),
    };
  }

  /** A cursor that treats a short batch as the last one, which saves a round trip. */
  #listCursor<T>(scan: CursorScan) {
    const cursor = this.#cursor<T[]>(scan);
    let isAtEnd = false;
    const next = async (count: number) => {
      const list = isAtEnd ? [] : await cursor.next(count);
      isAtEnd ||= list.length < count;
      return list;
    };
    return { ...cursor, next };
  }
}

/** Copies only the fields that can be serialized: callers pass whole access paths, which hold functions. */
function plainScan({
  pathId,
  range: { from, to },
  reverse = false,
  after,
  withMissing,
}: IndexScan): IndexScan {
  const start = after && { after: { value: after.value, number: after.number } };
  return { pathId, range: { from, to }, reverse, ...start, ...(withMissing && { withMissing }) };
}
