import { endOfPiece, type JsonObject, StepCounter, type Steps } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { BodyPool, type PooledBody } from './body-pool.ts';

const bodies = new BodyPool(8 << 20);
const COMMA = 0x2c;

/** Rows that are looked at, or copied, before others have their turn: a millisecond at the most. */
const ROWS_AT_ONCE = 1_000;
/** A long row counts as several. */
const ROW_LENGTH_BITS = 10;

/** What it takes to put a row into a body, in rows. */
function weightOf(row: Buffer | string): number {
  return 1 + (row.length >> ROW_LENGTH_BITS);
}

/** Whether a body of these rows takes so long that others should have their turn meanwhile. */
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
): Steps<PooledBody> {
  const head = `{"_rid":${JSON.stringify(ownerRid)},"${name}":[`;
  const tail = `],"_count":${rows.length}}`;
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

/** UTF-16 units of a row that are measured, or copied, at one go. */
const PIECE_LENGTH = 1 << 20;

function isLongText(row: Buffer | string): row is string {
  return typeof row === 'string' && row.length > PIECE_LENGTH;
}

/** The sum of what `each` gives of the pieces of a text; `sum` is that of the pieces before. */
function* sumSteps(text: string, each: (piece: string, sum: number) => number): Steps<number> {
  let sum = 0;
  for (let from = 0; from < text.length; ) {
    const end = endOfPiece(text, from, PIECE_LENGTH);
    sum += each(text.slice(from, end), sum);
    from = end;
    yield;
  }
  return sum;
}

/** One text from pieces of text, each copied once. */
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

/** Returns how many bytes that were. */
function copyTo(text: Buffer, position: number, piece: Buffer | string): number {
  if (typeof piece === 'string') return text.write(piece, position);
  text.set(piece, position);
  return piece.length;
}

/** Metadata pages are small, so a client that does not say gets this many. */
const PAGE_DEFAULT = 100;
/** Conflicts are as long as items are. One that is longer than this makes a page of its own. */
const PAGE_LENGTH_MAX = 4 << 20;

/** Rows as JSON text. */
export interface Page {
  readonly rows: readonly string[];
  readonly continuation: string | undefined;
}

/** How a client asks for a page; see the headers of the same names. */
export interface PageRequest {
  readonly itemCountMax: number | undefined;
  readonly continuation: string | undefined;
}

/**
 * A page of resources in the order of their rids, which is the order of their making, and of their ids where
 * several have one rid, as conflicts of one batch do. The token names the last one given: clients delete what
 * they list while they list it, and must not skip the rest.
 * @throws DatabaseError `BadRequest` for a token that is not ours.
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

/** Ids may be any text, which no header takes: only those of conflicts are ever needed. */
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
