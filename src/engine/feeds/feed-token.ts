/**
 * Where a feed goes on. A token speaks of the key space and not of partitions, so it stays good when one of
 * them is split or merged meanwhile, and in another region: item numbers are the same everywhere.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EpkRange, PartitionKey } from '../../resource/index.ts';
import type { TokenSeal } from '../requests/token-seal.ts';

/** A part of the key space that is left. */
export interface FeedSegment {
  readonly range: EpkRange;
  /** The query's own continuation in it; undefined when it was not begun. */
  readonly inner: string | undefined;
}

export interface FeedToken {
  /** When the first page was begun, in Unix milliseconds: what is constant for a query stays so. */
  readonly startedMs: number;
  /** By rising range, one or more; all keys above the last one are left too, not yet begun. */
  readonly segments: readonly FeedSegment[];
  /** Names what a server may have kept of a long query. */
  readonly runName?: string | undefined;
}

const FORMAT = 3;
/** Clients keep tokens in headers. */
const TOKEN_LENGTH_MAX = 1_024;

/** What a token is good for. */
export interface FeedIdentity {
  /** Rid: places of one container mean nothing in another, and would pass rows over. */
  readonly container: string;
  readonly queryText: string;
  /** To which the request is confined: the place that a wider one has reached may be behind rows of it. */
  readonly partitionKey: PartitionKey | undefined;
  /** The effective keys of `partitionKey`, or without one the request's bounds. */
  readonly keys?: EpkRange | undefined;
  /** From cluster version 2 on, a new token is bound to a partition key by its effective key. */
  readonly isBoundToKeys?: boolean;
}

/** Text for a header, bound to the container, the partition key and the text of the query. */
export function encodeFeedToken(
  seal: TokenSeal,
  identity: FeedIdentity,
  { startedMs, segments, runName }: FeedToken,
): string {
  const writer = new ByteWriter(128).u8(FORMAT).uint(startedMs).uint(segments.length);
  for (const { range, inner } of segments) {
    writer.string(range.min).string(range.max);
    writer.bytes(inner === undefined ? NOTHING : Buffer.from(inner, 'base64url'));
  }
  if (runName !== undefined) writer.string(runName);
  const { partitionKey, keys, isBoundToKeys } = identity;
  const scope = partitionKey && (isBoundToKeys && keys ? keys.min : JSON.stringify(partitionKey));
  return seal.seal(purposeOf(identity, scope), writer.take());
}

/**
 * A request may name one key by its value or by its bounds, and takes the tokens of either form.
 * @throws DatabaseError `BadRequest` when the token was made for something else, or not made here at all.
 */
export function decodeFeedToken(seal: TokenSeal, identity: FeedIdentity, token: string): FeedToken {
  const open = (scope: string | undefined) => openToken(seal, purposeOf(identity, scope), token);
  const { partitionKey, keys } = identity;
  const found =
    open(JSON.stringify(partitionKey)) ??
    (keys &&
      (partitionKey === undefined
        ? clippedTo(open(keys.min), keys)
        : (open(keys.min) ?? endingFeed(open(undefined), keys))));
  if (found === undefined) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
  return found;
}

/** A token of a partition key names whole partitions, which a request with bounds must not read. */
function clippedTo(token: FeedToken | undefined, keys: EpkRange): FeedToken | undefined {
  if (token === undefined || !isOfOneKey(keys, keys.min)) return undefined;
  const segments = token.segments.flatMap(({ range, inner }) => {
    const common = intersectRanges(range, keys);
    return common === undefined ? [] : { range: common, inner };
  });
  return segments.length === 0 ? undefined : { ...token, segments };
}

/** A token of a request whose bounds lay within `keys`. Nothing is left to read above those. */
function endingFeed(token: FeedToken | undefined, keys: EpkRange): FeedToken | undefined {
  if (token?.segments.every(({ range }) => isOfOneKey(range, keys.min)) !== true) return undefined;
  const segments = token.segments.map(({ range, inner }) => ({
    range: range.max < keys.max ? range : { min: range.min, max: EVERYTHING.max },
    inner,
  }));
  return { ...token, segments };
}

/** Whether the bounds hold only the effective key of one partition key or prefix. */
function isOfOneKey({ min, max }: EpkRange, key: string): boolean {
  if (key === '' || !min.startsWith(key)) return false;
  // The Python client ends the range at the next key of the same length.
  return max.startsWith(key) || (max.length === key.length && BigInt(`0x${max}`) === BigInt(`0x${key}`) + 1n);
}

function openToken(seal: TokenSeal, purpose: string, token: string): FeedToken | undefined {
  const body = token.length > TOKEN_LENGTH_MAX ? undefined : seal.open(purpose, token);
  if (body?.[0] !== FORMAT) return undefined;
  const reader = new ByteReader(body.subarray(1));
  const startedMs = reader.uint();
  const segments: FeedSegment[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const range = { min: reader.string(), max: reader.string() };
    const inner = Buffer.from(reader.bytes());
    segments.push({ range, inner: inner.length === 0 ? undefined : inner.toString('base64url') });
  }
  return reader.remaining === 0 ? { startedMs, segments } : { startedMs, segments, runName: reader.string() };
}

const NOTHING = new Uint8Array(0);

function purposeOf({ container, queryText }: FeedIdentity, scope: string | undefined): string {
  return `feed ${container} ${scope} ${queryText}`;
}

/** What two ranges have in common; undefined when that is nothing. Keys are compared as plain text. */
export function intersectRanges(a: EpkRange, b: EpkRange): EpkRange | undefined {
  const min = a.min < b.min ? b.min : a.min;
  const max = a.max < b.max ? a.max : b.max;
  return min < max ? { min, max } : undefined;
}

/** A part of what a feed still has to read. */
export interface FeedStep<T> extends FeedSegment {
  /**
   * The partitions that hold it, by rising range: one, unless they were merged or it was split since it was
   * begun. Such partitions are read as one: which rows were given already can depend on all items.
   */
  readonly records: readonly [T, ...T[]];
}

export const EVERYTHING: EpkRange = { min: '', max: 'FF' };

interface Ranged {
  readonly range: EpkRange;
}

/** All of these partitions as one, as far as their keys are `asked` for. */
export function stepOver<T extends Ranged>(records: readonly T[], asked: EpkRange): FeedStep<T>[] {
  const [first, ...others] = records;
  if (first === undefined) return [];
  const { max } = others.at(-1)?.range ?? first.range;
  const range = intersectRanges({ min: first.range.min, max }, asked);
  return [range === undefined ? nothingOf(first) : { records: [first, ...others], range, inner: undefined }];
}

/**
 * What is left to read of `records`, by rising range, when `token` is where the page before ended. `all`: the
 * partitions that hold any part of what the query is about, whichever of them and whichever keys are `asked`
 * for. What was begun as a whole is read to its end for the request that has its lowest key, and nothing of
 * it for the others: after splits and merges clients name some of its heirs with bounds, and some without.
 */
export function stepsAfter<T extends Ranged>(
  records: readonly T[],
  token: FeedToken | undefined,
  all: readonly T[] = records,
  asked: EpkRange = EVERYTHING,
): FeedStep<T>[] {
  const segments = token?.segments ?? [];
  const rest = { range: { min: segments.at(-1)?.range.max ?? '', max: EVERYTHING.max }, inner: undefined };
  const steps = records.flatMap((record) =>
    [...segments, rest].flatMap((segment) => stepIn(segment, record, { all, asked })),
  );
  const [first] = records;
  if (steps.length > 0 || first === undefined) return steps;
  // A token that reaches in here is read on for another request; any other is of a foreign range: no step.
  const isElsewhere = segments.some(({ range }) => intersectRanges(range, first.range) !== undefined);
  return isElsewhere || token === undefined ? [nothingOf(first)] : [];
}

function stepIn<T extends Ranged>(
  { range, inner }: FeedSegment,
  record: T,
  { all, asked }: { readonly all: readonly T[]; readonly asked: EpkRange },
): FeedStep<T>[] {
  const common = intersectRanges(range, record.range);
  const wanted = common && intersectRanges(common, asked);
  if (common === undefined || wanted === undefined) return [];
  if (inner === undefined) return [{ records: [record], range: wanted, inner }];
  const [first = record, ...others] = all.filter((one) => intersectRanges(range, one.range));
  if (first !== record || wanted.min !== common.min) return [];
  return [{ records: [first, ...others], range: others.length === 0 ? common : range, inner }];
}

/** An empty slice of the key space still belongs to somebody, who answers with nothing. */
function nothingOf<T extends Ranged>(record: T): FeedStep<T> {
  return { records: [record], range: { min: record.range.min, max: record.range.min }, inner: undefined };
}

/** The segments to name when these steps are left: those behind the last one begun go without saying. */
export function segmentsOf<T>(steps: readonly FeedStep<T>[]): FeedSegment[] {
  let count = 1;
  steps.forEach((step, index) => {
    if (step.inner !== undefined) count = index + 1;
  });
  return steps.slice(0, count).map(({ range, inner }) => ({ range, inner }));
}
