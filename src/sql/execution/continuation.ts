import { ByteReader, ByteWriter } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ItemNumber } from '../../scan/index.ts';

/**
 * Where the next page goes on. It says what was consumed, not how: the next page may be larger, may run on
 * another region's replica, and may choose other indexes.
 */
export interface Continuation {
  /** The last item of which nothing is left; -1 before the first. */
  readonly after: ItemNumber;
  /**
   * Items among whose rows a page ended, the last one last. It comes next, unless others come to stand before
   * it meanwhile; and a page may end among their rows too.
   */
  readonly partials?: readonly PartialItem[];
  /** Of an ordered query: where that item stood in the order. */
  readonly order?: OrderPosition;
  /** Rows still to be left out. */
  readonly skip: number;
  /** Rows still to be given; Infinity without a limit. */
  readonly take: number;
}

export interface PartialItem {
  readonly number: ItemNumber;
  /** Rows of it that were consumed. */
  readonly rows: number;
}

export interface OrderPosition {
  /** Encoded sort values, one behind the other. */
  readonly value: Buffer;
  /** Tells whether the item was changed, where the value does not tell all; of a ranking its place. */
  readonly rank: number;
  /** Where the value does not tell all: items that came before, the nearest first. */
  readonly before?: readonly EarlierItem[];
}

/** An item by which the place can be found again when the one at it is gone. */
export interface EarlierItem {
  readonly number: ItemNumber;
  /** Tells whether it was changed. */
  readonly mark: number;
}

const FORMAT = 3;
const FLAG_ORDER = 1;
const FLAG_TAKE = 2;
const FLAG_PARTIAL = 4;
const FLAG_BEFORE = 8;
const FLAG_PARTIALS = 16;
const PARTIALS_MAX = 4;

/**
 * Leaves room in 1 KB for what the engine puts around it, which also says what the place is good for, and
 * seals it.
 */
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

/** @throws DatabaseError `BadRequest` when another version made it, which wrote it down in another form. */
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
