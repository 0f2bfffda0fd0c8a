/** Builds the bodies of feed pages, and pages through lists of metadata. */

import { endOfPiece, type JsonObject, StepCounter, type Steps } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { BodyPool, type PooledBody } from './body-pool.ts';

const bodies = new BodyPool(8 << 20);
const COMMA = 0x2c;

/** Rows that are measured or copied between two yields: at most a millisecond of work. */
const ROWS_AT_ONCE = 1_000;
/** A long row counts as one more row for each 1,024 of its length. */
const ROW_LENGTH_BITS = 10;

/** The cost of adding a row to a body, in short rows. */
function weightOf(row: Buffer | string): number {
  return 1 + (row.length >> ROW_LENGTH_BITS);
}

/** Whether building a body of these rows takes long enough that it should yield. */
export function isLongBody(rows: readonly (Buffer | string)[]): boolean {
  let weight = 0;
  for (const row of rows) {
    weight += weightOf(row);
    if (weight > 2 * ROWS_AT_ONCE) return true;
  }
  return false;
}

/** `{"_rid":…,"<name>":[rows],"_count":n}` around rows that are JSON text already. */
export function* feedBody(
  ownerRid: string,
  name: string,
  rows: readonly (Buffer | string)[],
  selfLink?: string,
): Steps<PooledBody> {
  const head = `{"_rid":${JSON.stringify(ownerRid)},"${name}":[`;
  const tail = `],"_count":${rows.length}${selfLink ? `,"_self":"${selfLink}"` : ''}}`;
  const pace = new StepCounter(ROWS_AT_ONCE);
  let length = Buffer.byteLength(head) + Math.max(0, rows.length - 1) + tail.length;
  for (const row of rows) {
    length += isLongText(row) ? yield* sumSteps(row, sizeOf) : sizeOf(row);
    pace.add(weightOf(row));
    if (pace.isDue()) yield;
  }
  const pooled = bodies.take(length);
  const { body } = pooled;
  let position = body.write(head, 0);
  for (let place = 0; place < rows.length; place++) {
    if (place > 0) body[position++] = COMMA;
    const row = rows[place] as Buffer | string;
    const start = position;
    if (!isLongText(row)) position += copyTo(body, start, row);
    else position += yield* sumSteps(row, (piece, done) => copyTo(body, start + done, piece));
    pace.add(weightOf(row));
    if (pace.isDue()) yield;
  }
  body.write(tail, position);
  return pooled;
}

/** UTF-16 code units of a long row that are measured or copied between two yields. */
const PIECE_LENGTH = 1 << 20;

function isLongText(row: Buffer | string): row is string {
  return typeof row === 'string' && row.length > PIECE_LENGTH;
}

/** Sums `each` over the pieces of a text, and yields after each piece. `sum` is the total so far. */
function* sumSteps(text: string, each: (piece: string, sum: number) => number): Steps<number> {
  let sum = 0;
  for (let from = 0; from < text.length;) {
    const end = endOfPiece(text, from, PIECE_LENGTH);
    sum += each(text.slice(from, end), sum);
    from = end;
    yield;
  }
  return sum;
}

/** Concatenates strings and buffers, and copies each only once. */
export function joinText(pieces: readonly (Buffer | string)[]): Buffer {
  let length = 0;
  for (const piece of pieces) length += sizeOf(piece);
  const text = Buffer.allocUnsafe(length);
  let position = 0;
  for (const piece of pieces) position += copyTo(text, position, piece);
  return text;
}

function sizeOf(piece: Buffer | string): number {
  return typeof piece === 'string' ? Buffer.byteLength(piece) : piece.length;
}

/** Returns the number of bytes written. */
function copyTo(text: Buffer, position: number, piece: Buffer | string): number {
  if (typeof piece === 'string') return text.write(piece, position);
  text.set(piece, position);
  return piece.length;
}

/** The size of a metadata page if the client asks for none. */
const PAGE_DEFAULT = 100;
/** The most bytes in a page, since conflicts are as large as items. A larger resource gets its own page. */
const PAGE_LENGTH_MAX = 4 << 20;

/** Rows as JSON text. */
export interface Page {
  readonly rows: readonly string[];
  readonly continuation: string | undefined;
}

/** The values of the headers `x-ms-max-item-count` and `x-ms-continuation`. */
export interface PageRequest {
  readonly itemCountMax: number | undefined;
  readonly continuation: string | undefined;
}

/**
 * A page of resources in the order of their rids, which is their order of creation. Ids break ties, as among
 * the conflicts of one batch. The token names the last resource returned, not an offset: clients delete
 * resources while they list them, and must not skip the rest.
 * @throws DatabaseError `BadRequest` for an invalid token.
 */
export function resourcePage(resources: readonly JsonObject[], request: PageRequest): Page {
  const sorted = resources
    .map((resource) => ({ resource, key: ridBytes(String(resource._rid)), id: String(resource.id) }))
    .sort((a, b) => Buffer.compare(a.key, b.key) || compareText(a.id, b.id));
  const start = request.continuation === undefined ? 0 : positionAfter(sorted, request.continuation);
  const rows: string[] = [];
  let length = 0;
  for (const { resource } of sorted.slice(start, start + pageSize(request))) {
    const row = JSON.stringify(resource);
    length += sizeOf(row);
    if (rows.length > 0 && length > PAGE_LENGTH_MAX) break;
    rows.push(row);
  }
  const end = start + rows.length;
  return { rows, continuation: end < sorted.length ? tokenOf(sorted[end - 1], sorted[end]) : undefined };
}

interface Placed {
  readonly key: Buffer;
  readonly id: string;
  readonly resource: JsonObject;
}

/**
 * The token includes the id only to break a tie of rids. Other ids may be any text, which a header cannot
 * carry; only conflicts share a rid.
 */
function tokenOf(last: Placed | undefined, next: Placed | undefined): string | undefined {
  if (last === undefined) return undefined;
  const isShared = next?.key.equals(last.key) === true;
  return `+RID:${String(last.resource._rid)}${isShared ? `#ID:${last.id}` : ''}`;
}

function positionAfter(sorted: readonly Placed[], token: string): number {
  const [rid = '', lastId] = tokenValue(token, /^\+RID:([A-Za-z0-9+\-=]+(?:#ID:[\w-]+)?)$/).split('#ID:');
  const last = ridBytes(rid);
  const place = sorted.findIndex(({ key, id }) => {
    const order = Buffer.compare(key, last);
    return order > 0 || (order === 0 && lastId !== undefined && id > lastId);
  });
  return place < 0 ? sorted.length : place;
}

function compareText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** A page of query results over metadata, by position. @throws DatabaseError as `resourcePage`. */
export function resultPage(results: readonly string[], request: PageRequest): Page {
  const start =
    request.continuation === undefined ? 0 : Number(tokenValue(request.continuation, /^\+N:(\d{1,9})$/));
  const rows = results.slice(start, start + pageSize(request));
  const end = start + rows.length;
  return { rows, continuation: end < results.length ? `+N:${end}` : undefined };
}

function pageSize({ itemCountMax }: PageRequest): number {
  return itemCountMax === undefined || itemCountMax < 0 ? PAGE_DEFAULT : itemCountMax;
}

function ridBytes(rid: string): Buffer {
  return Buffer.from(rid.replaceAll('-', '/'), 'base64');
}

function tokenValue(token: string, form: RegExp): string {
  const value = form.exec(token)?.[1];
  if (value === undefined) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
  return value;
}
