/**
 * A page may end anywhere, and the client may ask for the next one in another process or region, or after a
 * split. So a continuation is only a position: the last item consumed, its sort values, and how many rows of
 * a partly returned item the client has. The engine wraps it in a token that names key ranges, so the
 * children of a split continue from their parent's position.
 *
 * DISTINCT and GROUP BY order their rows by the first item that produced each. A page computes all rows,
 * unless carry-over.ts still has them, and returns those after the position.
 *
 * Rejected:
 * - Counting rows: a delete between two pages would make the client miss another row.
 * - Naming state in the server: a restart would lose it, and other regions would not have it.
 * - Distinct or grouped rows in the token: a token has 1 KB.
 * - Partial groups on each page: a client that queries a single partition key would see a group twice.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ItemNumber } from '../../scan/index.ts';

/**
 * The position at which the next page resumes. It records what was consumed, not how: the next page may be
 * larger, may run on another region's replica, and may choose other indexes.
 */
export interface Continuation {
  /** The last item that was fully consumed; -1 before the first. */
  readonly after: ItemNumber;
  /**
   * Items whose rows were only partly returned, the latest last. There can be several, because a write may
   * put another item before the latest one, and a page may end among that item's rows too.
   */
  readonly partials?: readonly PartialItem[];
  /** For an ordered query, the sort position of the item `after`. */
  readonly order?: OrderPosition;
  /** The rows that OFFSET still has to skip. */
  readonly skip: number;
  /** The rows that TOP or LIMIT still allows; Infinity without a limit. */
  readonly take: number;
}

export interface PartialItem {
  readonly number: ItemNumber;
  /** The number of its rows that were consumed. */
  readonly rows: number;
}

export interface OrderPosition {
  /** The encoded sort values, concatenated. For a ranking, the name of its cached list. */
  readonly value: Buffer;
  /**
   * For items, a hash of the sort keys, which detects a change that a lossy `value` hides. For a ranking, the
   * number of items consumed; for sorted groups, the number consumed among those with this `value`.
   */
  readonly rank: number;
  /** If `value` is lossy, the preceding items, the nearest first. */
  readonly before?: readonly EarlierItem[];
}

/** An item from which the position can be recovered if the last item was deleted or changed. */
export interface EarlierItem {
  readonly number: ItemNumber;
  /** A hash of its sort keys, which detects a change. */
  readonly mark: number;
}

const FORMAT = 3;
const FLAG_ORDER = 1;
const FLAG_TAKE = 2;
const FLAG_PARTIAL = 4;
const FLAG_BEFORE = 8;
const FLAG_PARTIALS = 16;
const PARTIALS_MAX = 4;

/** The token leaves room in 1 KB for the engine's envelope, which binds it to its query and signs it. */
export function encodeContinuation(position: Continuation): string {
  const { after, order, skip, take } = position;
  const { before = [] } = order ?? {};
  const partials = (position.partials ?? []).slice(-PARTIALS_MAX);
  const writer = new ByteWriter(64);
  const isLimited = take !== Number.POSITIVE_INFINITY;
  writer.u8(FORMAT);
  writer.u8(
    (order === undefined ? 0 : FLAG_ORDER) |
      (isLimited ? FLAG_TAKE : 0) |
      (partials.length === 0 ? 0 : FLAG_PARTIAL) |
      (partials.length <= 1 ? 0 : FLAG_PARTIALS) |
      (before.length === 0 ? 0 : FLAG_BEFORE),
  );
  writer.uint(after + 1).uint(skip);
  if (isLimited) writer.uint(take);
  if (partials.length > 1) writer.uint(partials.length);
  for (const { number, rows } of partials) writer.uint(number).uint(rows);
  if (order !== undefined) writer.uint(order.rank).bytes(order.value);
  if (before.length > 0) writer.uint(before.length);
  for (const { number, mark } of before) writer.uint(number).uint(mark);
  return writer.take().toString('base64url');
}

/** @throws DatabaseError `BadRequest` for a token in the format of another version. */
export function decodeContinuation(token: string): Continuation {
  const reader = new ByteReader(Buffer.from(token, 'base64url'));
  if (reader.u8() !== FORMAT) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
  const flags = reader.u8();
  const after = reader.uint() - 1;
  const skip = reader.uint();
  const take = (flags & FLAG_TAKE) === 0 ? Number.POSITIVE_INFINITY : reader.uint();
  const partials: PartialItem[] = [];
  let partialCount = (flags & FLAG_PARTIALS) !== 0 ? reader.uint() : (flags & FLAG_PARTIAL) !== 0 ? 1 : 0;
  for (; partialCount > 0; partialCount--) partials.push({ number: reader.uint(), rows: reader.uint() });
  const place = { after, skip, take, partials };
  if ((flags & FLAG_ORDER) === 0) return place;
  const rank = reader.uint();
  const value = Buffer.from(reader.bytes());
  if ((flags & FLAG_BEFORE) === 0) return { ...place, order: { rank, value } };
  const before: EarlierItem[] = [];
  for (let left = reader.uint(); left > 0; left--)
    before.push({ number: reader.uint(), mark: reader.uint() });
  return { ...place, order: { rank, value, before } };
}
