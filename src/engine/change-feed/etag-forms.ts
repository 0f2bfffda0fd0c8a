/**
 * Chooses the form of a change feed ETag for a client, and reads every form. A reader's position is a set of
 * writes in each range, and there are three ways to spell it:
 *
 * - An LSN, such as `"5"`, where that names the same writes in every region (lsn-etag.ts). After a restart
 *   only clients that need a number get one.
 * - A signed number, such as `"+005"`, for clients that parse the ETag as an integer, where an LSN would not
 *   do (numeric-positions.ts).
 * - A sealed token with the whole position, for every other case (change-token.ts).
 */
import type { AccountState, PartitionRecord } from '../../account/index.ts';
import { unixMs } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type PartitionReader, peekEntry, readRetained } from '../../partition/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { ownRecords } from '../catalog/container-handle.ts';
import { generationOf } from '../consistency/request-gate.ts';
import type { ChangeRequest } from '../messages.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import type { ChangePosition } from './change-position.ts';
import { type ChangeToken, decodeChangeToken, encodeChangeToken, encodeWideToken } from './change-token.ts';
import {
  checkOneRange,
  checkSameContainer,
  formatLsnEtag,
  hasLsn,
  hasOneWriter,
  isWriterLost,
  parseLsnEtag,
  positionsAtLsn,
} from './lsn-etag.ts';
import { isSum, parseNumericEtag } from './numeric-etag.ts';
import {
  type NumericFeed,
  NumericPositions,
  type NumericPositionsOptions,
  type PageEnd,
  type ReadPartition,
} from './numeric-positions.ts';

export interface EtagFormsOptions extends NumericPositionsOptions {
  readonly seal: TokenSeal;
}

export type DecodedEtag = ChangeToken & { readonly securedMax?: number };

/** A partition in another shard has no `partition`. */
type Reached = Omit<ReadPartition, 'partition'> & { readonly partition?: PartitionReader };

export class EtagForms {
  readonly #options: EtagFormsOptions;
  readonly #numeric: NumericPositions;
  /** The account has run before, so an older copy of its data may exist, and may be put back. */
  readonly #isReopened: boolean;

  constructor(options: EtagFormsOptions) {
    this.#options = options;
    this.#numeric = new NumericPositions(options);
    this.#isReopened = Object.keys(options.directory.state.databases).length > 0;
  }

  /** `steps`: in the order in which the next page is to read them. */
  format(handle: ContainerHandle, request: ChangeRequest, steps: readonly Reached[], end: PageEnd): string {
    const { runtime, seal } = this.#options;
    const form = request.etagForm;
    // Only a sealed token shows a rollback (other-history.ts).
    const isOpaque = form === 'opaque' || request.withDetails || (this.#isReopened && form !== 'number');
    const mayBeShort = request.roomBytes === undefined && form !== 'bounding' && !isOpaque;
    const short = mayBeShort ? this.#short(handle, request, steps, end) : undefined;
    if (short !== undefined) return short;
    const token = { madeMs: runtime.nowMs(), places: steps.map(({ place }) => place) };
    const encode = request.rangeIds ? encodeWideToken : encodeChangeToken;
    return encode(seal, { container: handle.record.rid, mode: request.mode }, token);
  }

  /** The ETag as an LSN or a number; undefined if only the sealed token can express the position. */
  #short(handle: ContainerHandle, request: ChangeRequest, steps: readonly Reached[], end: PageEnd) {
    const { mode } = request;
    const account = this.#options.directory.state;
    const form = request.etagForm;
    const generation = form === 'checked' ? generationOf(handle.record) : undefined;
    const lsn = formatLsnEtag(steps, { account, mode }, generation);
    if (form !== 'number') return lsn;
    const local = steps.filter((step): step is ReadPartition => step.partition !== undefined);
    if (local.length < steps.length) return lsn;
    const isPlain = local.every(
      ({ record, partition }) => record.listing === undefined && countsAlike(account, record, partition),
    );
    if (lsn !== undefined && isPlain) return lsn;
    return this.#numeric.format({ handle, mode, records: local.map(({ record }) => record) }, local, end);
  }

  /** @throws DatabaseError `BadRequest` for an ETag that is not from this feed. */
  async decode(feed: NumericFeed, request: ChangeRequest, etag: string): Promise<DecodedEtag> {
    const { directory, runtime, seal } = this.#options;
    const { handle, records, mode } = feed;
    const own = ownRecords(directory.state, handle, records);
    const numeric = parseNumericEtag(etag);
    if (numeric !== undefined) {
      if (own.length < records.length) throw invalid('an LSN applies to one partition key range');
      if (!isSum(numeric)) checkOneRange(numeric.count, records);
      const resumed = await this.#numeric.resume(feed, numeric);
      // A sum is no LSN of any one log. It stays valid until a change that the reader lacks is trimmed.
      return { ...resumed, madeMs: isSum(numeric) ? runtime.nowMs() : await this.#age(feed, numeric.count) };
    }
    const lsn = parseLsnEtag(etag);
    const identity = { container: handle.record.rid, mode };
    if (lsn === undefined) return decodeChangeToken(seal, identity, etag, request.isWide);
    checkSameContainer(etag, generationOf(handle.record));
    return { places: await this.#atLsn(feed, request, lsn), madeMs: await this.#age(feed, lsn) };
  }

  /** The positions for an ETag that is a plain LSN. */
  async #atLsn(feed: NumericFeed, request: ChangeRequest, lsn: number): Promise<ChangePosition[]> {
    const { containers, directory, origin } = this.#options;
    const { handle, records, mode } = feed;
    const account = directory.state;
    const places = positionsAtLsn(lsn, records, { account, mode });
    const [record, ...others] = records;
    if (record === undefined || others.length > 0 || ownRecords(account, handle, records).length === 0)
      return places;
    const partition = await containers.partition(handle, record);
    const mayBeRegional = !(hasOneWriter(account) && isWriterLost(account));
    if (request.etagForm === 'number' && mayBeRegional && !countsAlike(account, record, partition))
      return this.#numeric.atBareLsn(feed, lsn);
    const isUnwritten = places.some(({ demand }) => demand.get(origin) > partition.vector.get(origin));
    // During a failover, the next write region may already have given out the LSN.
    if (isUnwritten && account.handover === null) throw invalid(`the range has no LSN ${lsn}`);
    return places;
  }

  /**
   * When a numeric ETag counts as issued, for the retention check: at the time of the first change after it.
   */
  async #age({ handle, records, mode }: NumericFeed, lsn: number): Promise<number> {
    const { containers, directory, runtime } = this.#options;
    let madeMs = runtime.nowMs();
    for (const record of mode === 'all' ? ownRecords(directory.state, handle, records) : []) {
      const partition = await containers.partition(handle, record);
      const [next] = lsn < partition.durable.lsn ? await readRetained(partition, lsn + 1, 1) : [];
      if (next !== undefined) madeMs = Math.min(madeMs, unixMs(peekEntry(next).time));
    }
    return madeMs;
  }
}

/** Whether all regions have the partition's writes in one order, so that a plain LSN is exact in each. */
function countsAlike(account: AccountState, record: PartitionRecord, { vector }: PartitionReader): boolean {
  return hasOneWriter(account) && hasLsn(vector, record, account);
}

function invalid(reason: string): DatabaseError {
  return new DatabaseError('BadRequest', `Invalid Continuation Token: ${reason}.`);
}
