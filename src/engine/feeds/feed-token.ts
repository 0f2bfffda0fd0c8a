/**
 * The continuation token of lists and queries, and the steps that remain after it.
 *
 * A token lists *token segments*: ranges of effective partition keys (hashes, as hex text) that are still
 * unread, each with the query's position in it. It names no partitions, so it survives splits and merges. It
 * is also valid in other regions, because positions use item numbers, which are the same everywhere. The next
 * request maps the segments onto the partitions as they are then, which gives its *range steps*.
 *
 * A token is signed together with its container, query text and partition key, so no other request accepts
 * it.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EpkRange, PartitionKey } from '../../resource/index.ts';
import { EVERYTHING } from '../catalog/container-handle.ts';
import type { TokenSeal } from '../requests/token-seal.ts';

/** A key range that is still to be read. */
export interface FeedSegment {
  readonly range: EpkRange;
  /** The query's own continuation within the range; undefined if reading has not begun there. */
  readonly inner: string | undefined;
}

export interface FeedToken {
  /**
   * When the first page began, in Unix milliseconds, so that a query's constant time holds across its pages.
   */
  readonly startedMs: number;
  /** One or more, in key order. All keys above the last segment are unread too. */
  readonly segments: readonly FeedSegment[];
  /** Names the state of a long query that a server may have kept in memory. */
  readonly runName?: string | undefined;
}

const FORMAT = 3;
/** Clients keep tokens in headers. */
const TOKEN_LENGTH_MAX = 1_024;

/** The request for which a token is valid. */
export interface FeedIdentity {
  /** The container's rid. In another container, the token's positions would skip rows. */
  readonly container: string;
  readonly queryText: string;
  /**
   * The key to which the request is confined. A wider request's position may be past some of this key's rows.
   */
  readonly partitionKey: PartitionKey | undefined;
  /** The effective keys of `partitionKey`, or without one the request's bounds. */
  readonly keys?: EpkRange | undefined;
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
  const { partitionKey, keys } = identity;
  const scope = partitionKey && (keys ? keys.min : JSON.stringify(partitionKey));
  return seal.seal(purposeOf(identity, scope), writer.take());
}

/**
 * A request may name one key by its value or by its bounds, and accepts the tokens of either form.
 * @throws DatabaseError `BadRequest` if the token is of another request, or was not signed by this account.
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

/** The intersection of two ranges; undefined if it is empty. Keys are compared as plain text. */
export function intersectRanges(a: EpkRange, b: EpkRange): EpkRange | undefined {
  const min = a.min < b.min ? b.min : a.min;
  const max = a.max < b.max ? a.max : b.max;
  return min < max ? { min, max } : undefined;
}

/** A part of what a feed still has to read. */
export interface FeedStep<T> extends FeedSegment {
  /**
   * The partitions that hold the step's keys, in key order. There are several after a merge, or a split since
   * the step began. They are read as one, because which rows were already returned can depend on all their
   * items.
   */
  readonly records: readonly [T, ...T[]];
}

interface Ranged {
  readonly range: EpkRange;
}

/** One step that reads all of these partitions as one, within the bounds `asked`. */
export function stepOver<T extends Ranged>(records: readonly T[], asked: EpkRange): FeedStep<T>[] {
  const [first, ...others] = records;
  if (first === undefined) return [];
  const { max } = others.at(-1)?.range ?? first.range;
  const range = intersectRanges({ min: first.range.min, max }, asked);
  return [range === undefined ? nothingOf(first) : { records: [first, ...others], range, inner: undefined }];
}

/**
 * The steps that remain in `records` after the page that ended with `token`, in key order. `all` holds every
 * partition of the query, whichever range and bounds this request names.
 *
 * A segment that was begun is never divided. The request that covers its lowest key reads all of it, and
 * other requests read none of it, because after splits and merges clients name some successors with bounds
 * and some without.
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
  // If the token overlaps this partition, another request reads the rest. Otherwise it is of a foreign range.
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

/** An empty key range still needs one partition, which returns an empty page. */
function nothingOf<T extends Ranged>(record: T): FeedStep<T> {
  return { records: [record], range: { min: record.range.min, max: record.range.min }, inner: undefined };
}

/** The segments that a token needs for these remaining steps. Those after the last begun step are implied. */
export function segmentsOf<T>(steps: readonly FeedStep<T>[]): FeedSegment[] {
  let count = 1;
  steps.forEach((step, index) => {
    if (step.inner !== undefined) count = index + 1;
  });
  return steps.slice(0, count).map(({ range, inner }) => ({ range, inner }));
}
