/**
 * Continues a sorted query of the JavaScript client from a token that names a part of a merged range
 * (decision 091). The client would read only that part, and it drops each row that ties with its last one
 * unless the row's rid comes later. So the plan carries the last row to the range in a comment, and the range
 * answers in three passes: the remaining ties of the part, the ties of the higher keys, and all later rows.
 */
import { type ContainerRecord, formerRangesOf, rangeIdOf } from '../../../account/index.ts';
import { isJsonObject, type Json } from '../../../base/index.ts';
import type { FeedResult, QueryRequest } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { EpkRange } from '../../../resource/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { queryPage } from './empty-pages.ts';
import type { QueryControlToken } from './query-control-tokens.ts';

const COMMENT = /\n\/\* after ([\w-]+) \*\/$/;
/** Marks this file's continuation tokens. No continuation of the engine has this character. */
const PREFIX = '~';
const RID_BYTES = 16;
const NUMBER_OFFSET = 8;

/** The last row that the application has received. */
interface LastRow {
  readonly values: { readonly item?: Json }[];
  readonly rid: string;
  readonly isDescending: boolean;
  /** The range that it came from. */
  readonly part: EpkRange;
}

interface Position extends LastRow {
  readonly rangeId: string;
  readonly pass: 'part' | 'higher' | 'later';
  /** The engine's continuation within the pass. */
  readonly inner?: string | undefined;
}

interface Row {
  readonly _rid: string;
  readonly orderByItems: Json;
}

/** The plan of a sorted query, with the token's last row appended to its rewritten query as a comment. */
export function withLastRow(planText: string, { last, entries }: QueryControlToken): string {
  const plan = JSON.parse(planText) as { queryInfo?: { orderBy: string[]; rewrittenQuery: string } };
  const { queryInfo } = plan;
  if (last === undefined || queryInfo === undefined || queryInfo.orderBy.length === 0) return planText;
  const part = { min: entries.at(-1)?.min, max: entries.at(-1)?.max };
  const isDescending = queryInfo.orderBy.includes('Descending');
  queryInfo.rewrittenQuery += `\n/* after ${encode({ ...last, isDescending, part })} */`;
  return JSON.stringify(plan);
}

/** The next page of any query of the JavaScript client. */
export function javaScriptPage(exchange: Exchange, request: QueryRequest): Promise<FeedResult> {
  const { spec, rangeId, continuation } = request;
  if (rangeId === undefined) return queryPage(exchange, request);
  const comment = spec.query.endsWith('*/') ? COMMENT.exec(spec.query) : null;
  const query = comment
    ? { ...request, spec: { ...spec, query: spec.query.slice(0, comment.index) } }
    : request;
  const begun = continuation?.startsWith(PREFIX) ? positionOf(continuation.slice(PREFIX.length)) : undefined;
  if (begun?.rangeId === rangeId) return pageFrom(exchange, query, begun);
  const last = comment?.[1] === undefined ? undefined : lastRowOf(decode(comment[1]));
  const container = exchange.service.engine.resources.containerOf(request.path);
  const isMerged = last !== undefined && isWider(container, rangeId, last.part);
  // The passes on another range have returned made-up rids (see `ridAfter`), so ties cannot resume here.
  if (begun !== undefined && (!isMerged || isTie(last.values, begun))) throw rangeChanged();
  return isMerged
    ? pageFrom(exchange, query, { ...last, rangeId, pass: 'part' })
    : queryPage(exchange, query);
}

/** Whether a present or former range has the keys of `part`, and more. */
function isWider({ partitions }: ContainerRecord, rangeId: string, part: EpkRange): boolean {
  const named = partitions.filter(
    (one) => rangeIdOf(one) === rangeId || formerRangesOf(one).includes(rangeId),
  );
  const [min, max] = [named[0]?.range.min ?? part.min, named.at(-1)?.range.max ?? part.max];
  return min <= part.min && max >= part.max && (min < part.min || max > part.max);
}

/** The client would end the query at an empty first page, so a pass without rows goes on to the next. */
async function pageFrom(exchange: Exchange, query: QueryRequest, position: Position): Promise<FeedResult> {
  const page = await queryPage(exchange, requestAt(query, position));
  const { pass } = position;
  if (pass === 'later')
    return { ...page, continuation: page.continuation && tokenOf({ ...position, inner: page.continuation }) };
  const ties = page.rows
    .map((text) => JSON.parse(`${text}`) as Row)
    .filter((row) => isTie(row.orderByItems, position));
  const isOver = page.continuation === undefined || ties.length < page.rows.length;
  const following = pass === 'part' ? 'higher' : 'later';
  const next = isOver
    ? ({ ...position, pass: following, inner: undefined } as const)
    : { ...position, inner: page.continuation };
  const lastTie = ties.at(-1);
  if (lastTie === undefined) {
    if (!isOver) return { ...page, continuation: tokenOf(next) };
    const further = await pageFrom(exchange, query, next);
    return { ...further, charge: further.charge + page.charge };
  }
  // The client reads a row's outer rid only to drop ties. The application gets the payload.
  const rid = pass === 'part' ? lastTie._rid : ridAfter(position);
  const rows = ties.map(({ _rid }, place) => {
    const text = `${page.rows[place]}`;
    return pass === 'part' ? text : text.replace(`"_rid":"${_rid}"`, `"_rid":"${rid}"`);
  });
  return { ...page, rows, continuation: tokenOf({ ...next, rid }) };
}

function requestAt(query: QueryRequest, { values, rid, part, pass, inner }: Position): QueryRequest {
  const { continuation: _, epkRange: __, followsSplits: ___, ...whole } = query;
  const resumeFilter = { values, exclude: pass !== 'higher', ...(pass === 'part' && { rid }) };
  return {
    ...whole,
    spec: { ...query.spec, resumeFilter },
    keepsFormerRange: true,
    ...(pass !== 'later' && { epkRange: pass === 'part' ? part : { min: part.max, max: 'FF' } }),
    ...(inner !== undefined && { continuation: inner }),
  };
}

function isTie(values: unknown, last: LastRow): boolean {
  return JSON.stringify(values) === JSON.stringify(last.values);
}

/** The next rid after the last row's, in the order in which the client compares rids. */
function ridAfter({ rid, isDescending }: LastRow): string {
  const bytes = Buffer.from(rid.replaceAll('-', '/'), 'base64');
  if (bytes.length !== RID_BYTES) throw invalid();
  const number = bytes.readBigUInt64LE(NUMBER_OFFSET) + (isDescending ? -1n : 1n);
  if (number !== BigInt.asUintN(64, number)) throw rangeChanged();
  bytes.writeBigUInt64LE(number, NUMBER_OFFSET);
  return bytes.toString('base64').replaceAll('/', '-');
}

function tokenOf(position: Position): string {
  return PREFIX + encode(position);
}

/** Not signed: a changed position only selects other rows of the caller's own query. */
function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

function decode(text: string): Json {
  try {
    return JSON.parse(Buffer.from(text, 'base64url').toString()) as Json;
  } catch {
    throw invalid();
  }
}

function lastRowOf(decoded: Json): LastRow {
  const { values, rid, isDescending, part } = isJsonObject(decoded) ? decoded : {};
  const { min, max } = isJsonObject(part) ? part : {};
  if (typeof min !== 'string' || typeof max !== 'string') throw invalid();
  if (!Array.isArray(values) || !values.every(isJsonObject) || typeof rid !== 'string') throw invalid();
  return { values, rid, isDescending: isDescending === true, part: { min, max } };
}

function positionOf(text: string): Position {
  const decoded = decode(text);
  const { rangeId, pass, inner } = isJsonObject(decoded) ? decoded : {};
  if (typeof rangeId !== 'string') throw invalid();
  if (pass !== 'part' && pass !== 'higher' && pass !== 'later') throw invalid();
  if (inner !== undefined && typeof inner !== 'string') throw invalid();
  return { ...lastRowOf(decoded), rangeId, pass, inner };
}

function invalid(): DatabaseError {
  return new DatabaseError('BadRequest', 'Invalid Continuation Token');
}

function rangeChanged(): DatabaseError {
  return new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: its partition key range was split or merged since, and this client would ' +
      'lose or repeat rows. Begin the query again.',
  );
}
