/**
 * The change feed of any number of ranges, with one request for each shard; see `ChangeRequest.isWide`.
 *
 * The etag holds the reader's position in every range. A page splits those positions by shard, asks several
 * shards at once until it is full, and joins their new positions into the next etag. Shards that it did not
 * reach come first on the next page, so a busy one cannot starve the others.
 */
import { type Directory, type PartitionRecord, shardOf } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { isGone } from '../catalog/region-partitions.ts';
import type { ChangeRequest, ChangeResult, ChangeStart } from '../messages.ts';
import { changesCharge, rowsCharge } from '../requests/charge.ts';
import { type ChangePosition, placeFinder, progressOf } from './change-position.ts';
import { type ChangeToken, decodeChangeToken, encodeWideToken } from './change-token.ts';
import type { RemoteChangesOptions } from './remote-changes.ts';

/** Up to this many ranges are read one after the other. */
export const NARROW_RANGES_MAX = 8;
const SHARDS_AT_ONCE = 16;
const PART_BYTES_MAX = 1 << 20;
const PAGE_BYTES_MAX = 4 << 20;
const PAGE_ROWS_MIN = 100;
const PAGE_ROWS_MAX = 1_000;
/** How long to wait for this shard to learn of a split in another shard, before the retry. */
const NEWS_MS = 20;

export interface WideRead {
  readonly handle: ContainerHandle;
  readonly records: readonly PartitionRecord[];
  readonly request: ChangeRequest;
  /** Undefined unless the request starts with a sealed etag. */
  readonly token: ChangeToken | undefined;
  /** Reads this shard's own ranges. */
  readonly readHere: (request: ChangeRequest) => Promise<ChangeResult>;
}

/** The ranges of one shard, in the order in which they are to be read. */
interface Part {
  readonly shard: number;
  readonly places: readonly ChangePosition[];
  readonly result?: ChangeResult;
}

type Options = RemoteChangesOptions & { readonly directory: Pick<Directory, 'state'> };

export class WideFeed {
  readonly #options: Options;
  readonly #read: WideRead;

  constructor(options: Options, read: WideRead) {
    this.#options = options;
    this.#read = read;
  }

  async page(): Promise<ChangeResult> {
    const { runtime } = this.#options;
    const { records, request, token } = this.#read;
    const unread = token === undefined ? await this.#begin() : this.#resume(token);
    if (request.start.kind === 'now') return this.#resultOf(unread, []);
    const madeMs = token?.madeMs ?? runtime.nowMs();
    // Every page carries the positions of all ranges, so a feed of more ranges gets larger pages.
    let rowsLeft = Math.min(Math.max(records.length, PAGE_ROWS_MIN), PAGE_ROWS_MAX);
    let bytesLeft = PAGE_BYTES_MAX;
    const read: Part[] = [];
    while (unread.length > 0 && rowsLeft > 0 && bytesLeft > 0) {
      const asked = unread.splice(0, SHARDS_AT_ONCE).map(({ shard, places }) => {
        const start = { kind: 'etag', etag: this.#etagOf({ madeMs, places }) } as const;
        const rangeIds = places.map(({ rangeId }) => rangeId);
        return this.#ask(shard, rangeIds, start, { itemCountMax: rowsLeft, roomBytes: PART_BYTES_MAX });
      });
      for (const part of await Promise.all(asked)) {
        read.push(part);
        rowsLeft -= part.result.rows.length;
        bytesLeft -= bytesOf(part.result.rows);
      }
    }
    return this.#resultOf(read, unread);
  }

  /** Asks each shard where the request's start lies. */
  async #begin(): Promise<Part[]> {
    const groups = [...this.#byShard(this.#read.records)];
    const parts: Part[] = [];
    while (groups.length > 0) {
      const asked = groups.splice(0, SHARDS_AT_ONCE).map(([shard, own]) =>
        this.#ask(
          shard,
          own.map(({ id }) => id),
          this.#read.request.start,
          { roomBytes: 0 },
        ),
      );
      parts.push(...(await Promise.all(asked)));
    }
    return parts;
  }

  #resume({ places }: ChangeToken): Part[] {
    const turnOf = placeFinder(places);
    const inTurn = this.#read.records.map((record) => ({ ...record, turn: turnOf(record) }));
    return [...this.#byShard(inTurn.sort((a, b) => a.turn - b.turn))].map(([shard, own]) => ({
      shard,
      places: own.map(({ id, turn }) => ({ ...(places[turn] as ChangePosition), rangeId: id })),
    }));
  }

  #byShard<R extends PartitionRecord>(records: readonly R[]): Map<number, R[]> {
    const byShard = new Map<number, R[]>();
    for (const record of records) {
      const shard = shardOf(this.#read.handle.record, record);
      const own = byShard.get(shard) ?? [];
      byShard.set(shard, own);
      own.push(record);
    }
    return byShard;
  }

  async #ask(
    shard: number,
    rangeIds: readonly string[],
    start: ChangeStart,
    room: Pick<ChangeRequest, 'itemCountMax' | 'roomBytes'>,
  ): Promise<Required<Part>> {
    const { otherShards, runtime, seal } = this.#options;
    const request = { ...this.#read.request, ...room, start, rangeIds, shard };
    // A monotonic time means nothing in another process.
    const { requestedAtMs: _, ...undated } = request;
    try {
      const result = await (this.#isHere(shard)
        ? this.#read.readHere(request)
        : otherShards?.changes(undated));
      assert(result !== undefined, 'the only shard holds all partitions');
      return { shard, result, places: decodeChangeToken(seal, this.#identity, result.etag, true).places };
    } catch (error) {
      if (isGone(error)) await sleep(runtime, NEWS_MS);
      throw error;
    }
  }

  /** The next page begins with the shards that this one has left `unread`. */
  #resultOf(read: readonly Part[], unread: readonly Part[]): ChangeResult {
    const places = [...unread, ...read].flatMap((part) => part.places);
    const results = read.flatMap(({ result }) => result ?? []);
    const rows = results.flatMap((result) => result.rows);
    const charge = changesCharge(rows.length, bytesOf(rows));
    const paid = read.reduce(
      (sum, { shard, result }) => sum + (result && !this.#isHere(shard) ? rowsCharge(result) : 0),
      0,
    );
    return {
      ...(results[0] as ChangeResult),
      rows,
      charge,
      chargedElsewhere: Math.min(paid, charge),
      sessionToken: results.map(({ sessionToken }) => sessionToken).join(','),
      etag: this.#etagOf({ madeMs: this.#options.runtime.nowMs(), places }),
      isModified: unread.length > 0 || results.some(({ isModified }) => isModified),
      isAll: unread.length === 0 && results.every(({ isAll }) => isAll),
      ...progressOf(places),
    };
  }

  #isHere(shard: number): boolean {
    return shard === (this.#options.directory.state.shard ?? 0);
  }

  get #identity() {
    return { container: this.#read.handle.record.rid, mode: this.#read.request.mode };
  }

  #etagOf(token: ChangeToken): string {
    return encodeWideToken(this.#options.seal, this.#identity, token);
  }
}

function bytesOf(rows: ChangeResult['rows']): number {
  return rows.reduce((sum, row) => sum + row.length, 0);
}
