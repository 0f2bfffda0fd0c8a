import { assert, type ByteReader, type ByteWriter, parseExact, stringifyJson } from '../base/index.ts';
import { type Dot, sameDot, VersionVector } from '../causality/index.ts';
import {
  decodeInitialValue,
  decodePath,
  decodeTail,
  encodeInitialValue,
  encodePath,
  encodeTail,
  INITIAL_VALUE,
} from '../resource/index.ts';
import type { PutMarks } from './apply-write.ts';
import { RANKED_BASE } from './creation.ts';
import type { Counter, PendingEdit, PlacedEdit } from './edit-kinds.ts';
import { type ItemState, writesOf } from './item-state.ts';
import type { Acquisition, Loser } from './operation.ts';
import { inPart, makingParents } from './pending-edit.ts';
import { decodePriority, decodeRank, encodePriority, encodeRank } from './priority-codec.ts';
import type { ContestedLineage, StoredPatch, StoredPut, Tombstone, WithdrawnHead } from './register.ts';

/**
 * The stored encoding of an item's merge state. Nearly all items are settled and have their visible body in
 * the document record, so that case is short: about 20 bytes.
 *
 * Layout, with optional parts in brackets: flags, [counts of siblings, tombstones and pending edits, unless
 * settled], siblings, tombstones, pending edits, and then the flagged sections.
 * - sibling: head (see `encodePutHead`), incarnation, [body]
 * - tombstone: incarnation, count of deletes, (origin, n) of each
 * - lineages, if flagged: wholes; count, (a sibling, by) of each withdrawn head; count, (base, incarnation,
 *   heads) of each contested lineage
 * - conflicts and settled, if flagged: see `encodeLosers`; count, (conflict, settles) of each
 * - referred, if flagged: count, (conflict, refers) of each
 * - buried, if flagged: see `encodeLosers`
 * - pending edit: kind, base, [part, if flagged], then a counter; or dot, index, context, priority, time,
 *   path, value, counters (each after its part, if flagged), [tail]; or dot, time, initial value, [rid,
 *   self], [rank]; or dot, deletes
 * - counter: [an empty path, if it makes its parents], path, terms, increments
 *
 * An item is *settled* here (`FLAG_SETTLED`) if it has one sibling, no tombstone and no pending edit.
 * register.ts explains each field of the state.
 */
const FLAG_SETTLED = 1;
const FLAG_BODY_ELSEWHERE = 2;
const FLAG_CONFLICTS = 4;
const FLAG_REFERRED = 8;
const FLAG_BURIED = 16;
const FLAG_LINEAGES = 32;
const FLAG_CONTESTED = 64;
const LOSER_CREATE = 1;
const LOSER_REFERRED = 2;
const LOSER_TOMBSTONE = 4;
const LOSER_FENCED = { put: 8, delete: 16 } as const;

/**
 * `withoutVisibleBody` omits the body of the first sibling, if there is one. The caller must then pass that
 * body to `decodeItemState`.
 */
export function encodeItemState(
  writer: ByteWriter,
  state: ItemState,
  options: { readonly withoutVisibleBody?: boolean } = {},
): void {
  const {
    siblings,
    tombstones,
    pending = [],
    conflicts = [],
    settled = [],
    referred = [],
    buried = [],
  } = state;
  const hasLineages = (state.wholes ?? state.withdrawn ?? state.contested) !== undefined;
  const hasConflicts = conflicts.length > 0 || settled.length > 0;
  const isSettled = siblings.length === 1 && tombstones.length === 0 && pending.length === 0;
  const isBodyElsewhere = options.withoutVisibleBody === true && siblings.length > 0;
  writer.u8(
    (isSettled ? FLAG_SETTLED : 0) |
      (isBodyElsewhere ? FLAG_BODY_ELSEWHERE : 0) |
      (hasConflicts ? FLAG_CONFLICTS : 0) |
      (referred.length > 0 ? FLAG_REFERRED : 0) |
      (buried.length > 0 ? FLAG_BURIED : 0) |
      (hasLineages ? FLAG_LINEAGES : 0) |
      (state.isContested ? FLAG_CONTESTED : 0),
  );
  if (!isSettled) writer.uint(siblings.length).uint(tombstones.length).uint(pending.length);
  for (const [place, sibling] of siblings.entries()) {
    encodePutHead(writer, sibling);
    writer.uint(sibling.incarnation);
    if (place > 0 || !isBodyElsewhere) writer.bytes(sibling.body);
  }
  for (const mark of tombstones) {
    writer.uint(mark.incarnation);
    encodeDots(writer, mark.deletes);
  }
  for (const edit of pending) encodePending(writer, edit);
  if (hasLineages) encodeLineages(writer, state);
  if (hasConflicts) {
    encodeLosers(writer, conflicts);
    encodeMarks(
      writer,
      settled.map(({ conflict, settles }) => [conflict, settles]),
    );
  }
  if (referred.length > 0) {
    encodeMarks(
      writer,
      referred.map(({ conflict, refers }) => [conflict, refers]),
    );
  }
  if (buried.length > 0) encodeLosers(writer, buried);
}

function encodeLineages(
  writer: ByteWriter,
  { wholes = [], withdrawn = [], contested = [] }: ItemState,
): void {
  encodeDots(writer, wholes);
  writer.uint(withdrawn.length);
  for (const { put, by } of withdrawn) {
    encodePutHead(writer, put);
    encodeDots(writer.uint(put.incarnation).bytes(put.body), by);
  }
  writer.uint(contested.length);
  for (const { base, incarnation, heads } of contested) {
    encodeDot(writer, base);
    encodeDots(writer.uint(incarnation), heads);
  }
}

function decodeLineages(reader: ByteReader): Pick<ItemState, 'wholes' | 'withdrawn' | 'contested'> {
  const wholes = decodeDots(reader);
  const withdrawn: WithdrawnHead[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const put = { ...decodePutHead(reader), incarnation: reader.uint(), body: reader.bytes() };
    withdrawn.push({ put, by: decodeDots(reader) });
  }
  const contested: ContestedLineage[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    contested.push({ base: decodeDot(reader), incarnation: reader.uint(), heads: decodeDots(reader) });
  }
  return { wholes, withdrawn, contested };
}

/** A conflict, and the operations that settled or referred it. */
type Mark = readonly [conflict: Dot, by: readonly Dot[]];

function encodeMarks(writer: ByteWriter, marks: readonly Mark[]): void {
  writer.uint(marks.length);
  for (const [conflict, by] of marks) {
    encodeDot(writer, conflict);
    encodeDots(writer, by);
  }
}

function decodeMarks(reader: ByteReader): Mark[] {
  const marks: Mark[] = [];
  for (let left = reader.uint(); left > 0; left--) marks.push([decodeDot(reader), decodeDots(reader)]);
  return marks;
}

/**
 * What `encodeItemState` wrote; bodies are views of the reader's bytes. `visibleBody` must be given exactly
 * when the state was written without it and has a sibling. @throws RangeError when the bytes end too early.
 */
export function decodeItemState(reader: ByteReader, visibleBody?: Uint8Array): ItemState {
  const flags = reader.u8();
  const isSettled = (flags & FLAG_SETTLED) !== 0;
  const isBodyElsewhere = (flags & FLAG_BODY_ELSEWHERE) !== 0;
  assert(isBodyElsewhere === (visibleBody !== undefined), 'the visible body is stored in exactly one place');
  const siblingCount = isSettled ? 1 : reader.uint();
  const tombstoneCount = isSettled ? 0 : reader.uint();
  const pendingCount = isSettled ? 0 : reader.uint();
  const siblings: StoredPut[] = [];
  for (let place = 0; place < siblingCount; place++) {
    const head = decodePutHead(reader);
    const incarnation = reader.uint();
    const body = place === 0 && visibleBody !== undefined ? visibleBody : reader.bytes();
    siblings.push({ ...head, incarnation, body });
  }
  const tombstones: Tombstone[] = [];
  for (let left = tombstoneCount; left > 0; left--) {
    tombstones.push({ incarnation: reader.uint(), deletes: decodeDots(reader) });
  }
  const pending: PendingEdit[] = [];
  for (let left = pendingCount; left > 0; left--) pending.push(decodePending(reader));
  const lineages = (flags & FLAG_LINEAGES) === 0 ? undefined : decodeLineages(reader);
  const writes = writesOf({ siblings, tombstones, pending, ...lineages });
  const state: ItemState = (flags & FLAG_CONTESTED) === 0 ? writes : { ...writes, isContested: true };
  const booked = (flags & FLAG_CONFLICTS) === 0 ? state : { ...state, ...decodeConflicts(reader) };
  if ((flags & (FLAG_REFERRED | FLAG_BURIED)) === 0) return booked;
  const referred = (flags & FLAG_REFERRED) === 0 ? [] : decodeMarks(reader);
  return {
    ...booked,
    ...(referred.length === 0
      ? {}
      : { referred: referred.map(([conflict, refers]) => ({ conflict, refers })) }),
    ...((flags & FLAG_BURIED) === 0 ? {} : { buried: decodeLosers(reader) }),
  };
}

function decodeConflicts(reader: ByteReader): Pick<ItemState, 'conflicts' | 'settled'> {
  const conflicts = decodeLosers(reader);
  const settled = decodeMarks(reader).map(([conflict, settles]) => ({ conflict, settles }));
  return {
    ...(conflicts.length === 0 ? {} : { conflicts }),
    ...(settled.length === 0 ? {} : { settled }),
  };
}

/**
 * Count, then of each: origin, n, time, incarnation, flags (1 = is a create, 2 = was referred, 4 = lost
 * against a delete, 8 = fenced put, 16 = fenced delete), body.
 */
export function encodeLosers(writer: ByteWriter, losers: readonly Loser[]): void {
  writer.uint(losers.length);
  for (const { dot, time, incarnation, isCreate, isReferred, isTombstone, fenced, body } of losers) {
    const flags =
      (isCreate ? LOSER_CREATE : 0) |
      (isReferred === true ? LOSER_REFERRED : 0) |
      (isTombstone === true ? LOSER_TOMBSTONE : 0) |
      (fenced === undefined ? 0 : LOSER_FENCED[fenced]);
    encodeDot(writer, dot);
    writer.f64(time).uint(incarnation).u8(flags).bytes(body);
  }
}

/** Bodies are views of the reader's bytes. @throws RangeError when the bytes end too early. */
export function decodeLosers(reader: ByteReader): Loser[] {
  const losers: Loser[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const dot = decodeDot(reader);
    const time = reader.f64();
    const incarnation = reader.uint();
    const flags = reader.u8();
    const isReferred = (flags & LOSER_REFERRED) === 0 ? {} : { isReferred: true as const };
    const isTombstone = (flags & LOSER_TOMBSTONE) === 0 ? {} : { isTombstone: true as const };
    const isCreate = (flags & LOSER_CREATE) !== 0;
    const fenced = (['put', 'delete'] as const).find((kind) => (flags & LOSER_FENCED[kind]) !== 0);
    const marks = { ...isReferred, ...isTombstone, ...(fenced && { fenced }) };
    losers.push({ dot, time, incarnation, isCreate, ...marks, body: reader.bytes() });
  }
  return losers;
}

/** A put's metadata: everything except its incarnation and its body. */
export type PutHead = Omit<StoredPut, 'incarnation' | 'body'>;

const PUT_PRIORITY = 1;
const PUT_TTL = 2;
const PUT_PATCH = 4;
const PUT_CONTEXT = 8;
const PUT_MERGED = 16;
const PUT_KEEPS = 32;
const PUT_UNINDEXED = 64;
const PUT_CONTESTS_DELETES = 128;

/** The flags have no bit left, so these bits, which are above every origin, are set in the origin field. */
const ORIGIN_ACQUISITION = 1024;
const ORIGIN_IDLE = 2048;

/**
 * Flags, origin, n, time, then by flags: acquisition, priority, time to live + 1, base, context, merged dots.
 */
export function encodePutHead(writer: ByteWriter, put: PutHead): void {
  const { dot, time, priority, ttl, patch, acquisition } = put;
  writer.u8(
    (priority === undefined ? 0 : PUT_PRIORITY) |
      (ttl === undefined ? 0 : PUT_TTL) |
      (patch === undefined ? 0 : PUT_PATCH) |
      (patch?.context === undefined ? 0 : PUT_CONTEXT) |
      (patch?.merged === undefined ? 0 : PUT_MERGED) |
      (put.keeps === true ? PUT_KEEPS : 0) |
      (put.isUnindexed === true ? PUT_UNINDEXED : 0) |
      (put.contestsDeletes === true ? PUT_CONTESTS_DELETES : 0),
  );
  writer
    .uint(dot.origin | (acquisition ? ORIGIN_ACQUISITION : 0) | (put.isIdle ? ORIGIN_IDLE : 0))
    .uint(dot.n)
    .f64(time);
  if (acquisition) encodeAcquisition(writer, acquisition);
  if (priority !== undefined) encodePriority(writer, priority);
  if (ttl !== undefined) writer.uint(ttl + 1);
  if (patch === undefined) return;
  encodeDot(writer, patch.base);
  patch.context?.encode(writer);
  if (patch.merged !== undefined) encodeDots(writer, patch.merged);
}

/** @throws RangeError when the bytes end too early. */
export function decodePutHead(reader: ByteReader): PutHead {
  const flags = reader.u8();
  const origin = reader.uint();
  const dot = { origin: origin & ~(ORIGIN_ACQUISITION | ORIGIN_IDLE), n: reader.uint() };
  const time = reader.f64();
  const acquisition = origin & ORIGIN_ACQUISITION ? decodeAcquisition(reader) : undefined;
  const priority = (flags & PUT_PRIORITY) !== 0 ? decodePriority(reader) : undefined;
  const ttl = (flags & PUT_TTL) !== 0 ? reader.uint() - 1 : undefined;
  const patch = (flags & PUT_PATCH) !== 0 ? decodePatch(reader, flags) : undefined;
  const head = { dot, time, priority, ttl, patch };
  if ((flags & (PUT_KEEPS | PUT_UNINDEXED | PUT_CONTESTS_DELETES)) === 0 && origin === dot.origin)
    return head;
  const marks: PutMarks = {
    ...(acquisition && { acquisition }),
    ...((origin & ORIGIN_IDLE) === 0 ? {} : { isIdle: true }),
    ...((flags & PUT_KEEPS) === 0 ? {} : { keeps: true }),
    ...((flags & PUT_UNINDEXED) === 0 ? {} : { isUnindexed: true }),
    ...((flags & PUT_CONTESTS_DELETES) === 0 ? {} : { contestsDeletes: true }),
  };
  return Object.assign(head, marks);
}

const ACQUISITION_INSERT = 1;
const ACQUISITION_RACE = 2;
const ACQUISITION_BY_POLICY = 4;
const ACQUISITION_SEARCHED = 8;
const ACQUISITION_DECIDED = 16;

/** Dot, context, time, flags, [beaten dots, dots of the previous values, their texts]. */
export function encodeAcquisition(writer: ByteWriter, acquisition: Acquisition): void {
  const { dot, context, time, isInsert, race } = acquisition;
  encodeDot(writer, dot);
  context.encode(writer);
  const rankFlags =
    (race?.ranksByPolicy ? ACQUISITION_BY_POLICY : 0) | (race?.isDecided ? ACQUISITION_DECIDED : 0);
  const raceFlags = race ? ACQUISITION_RACE | rankFlags : 0;
  writer
    .f64(time)
    .u8((isInsert ? ACQUISITION_INSERT : 0) | raceFlags | (race?.searchedKey ? ACQUISITION_SEARCHED : 0));
  if (race === undefined) return;
  for (const dots of [race.beaten, race.previous.map(({ by }) => by)]) encodeDots(writer, dots);
  for (const { text } of race.previous) writer.string(text);
  if (race.searchedKey) writer.string(race.searchedKey);
}

export function decodeAcquisition(reader: ByteReader): Acquisition {
  const [dot, context] = [decodeDot(reader), VersionVector.decode(reader)];
  const [time, flags] = [reader.f64(), reader.u8()];
  const isInsert = (flags & ACQUISITION_INSERT) !== 0;
  if ((flags & ACQUISITION_RACE) === 0) return { dot, context, time, isInsert };
  const beaten = decodeDots(reader);
  const previous = decodeDots(reader).map((by) => ({ by, text: reader.string() }));
  const searchedKey = flags & ACQUISITION_SEARCHED ? reader.string() : undefined;
  const race = { previous, beaten, searchedKey, ranksByPolicy: (flags & ACQUISITION_BY_POLICY) !== 0 };
  if (flags & ACQUISITION_DECIDED) Object.assign(race, { isDecided: true });
  return { dot, context, time, isInsert, race };
}

function decodePatch(reader: ByteReader, flags: number): StoredPatch {
  const base = decodeDot(reader);
  const context = (flags & PUT_CONTEXT) !== 0 ? VersionVector.decode(reader) : undefined;
  const merged = (flags & PUT_MERGED) !== 0 ? decodeDots(reader) : undefined;
  return { base, context, merged };
}

const PENDING_COUNT = 0;
const PENDING_SET = 1;
const PENDING_REMOVED = 2;
const PENDING_INITIAL_VALUE = 3;
const PENDING_SET_WITH_PARENTS = 4;
const PENDING_DELETED = 5;
const PENDING_APPEND = 6;
const PENDING_IN_PART = 128;

function codeOf(edit: PendingEdit): number {
  if (edit.kind === 'deleted') return PENDING_DELETED;
  if (edit.kind !== 'placed') return edit.kind === 'count' ? PENDING_COUNT : PENDING_INITIAL_VALUE;
  if (edit.value === undefined) return PENDING_REMOVED;
  if (edit.tail !== undefined) return PENDING_APPEND;
  return edit.makesParents ? PENDING_SET_WITH_PARENTS : PENDING_SET;
}

function encodePending(writer: ByteWriter, edit: PendingEdit): void {
  writer.u8(codeOf(edit) | (edit.part === undefined ? 0 : PENDING_IN_PART));
  encodeDot(writer, edit.base);
  if (edit.part !== undefined) writer.uint(edit.part);
  if (edit.kind === 'count') {
    encodeCounter(writer, edit);
    return;
  }
  encodeDot(writer, edit.dot);
  if (edit.kind === 'deleted') {
    encodeDots(writer, edit.by);
    return;
  }
  if (edit.kind === INITIAL_VALUE) {
    encodeInitialValue(writer.f64(edit.time), edit);
    if (edit.links !== undefined) writer.string(edit.links.rid).string(edit.links.self);
    if (sameDot(edit.base, RANKED_BASE)) encodeRank(writer, edit.priority);
    return;
  }
  writer.uint(edit.index);
  edit.context.encode(writer);
  encodeRank(writer, edit.priority);
  writer.f64(edit.time);
  encodePath(writer, edit.path);
  if (edit.value !== undefined) writer.string(stringifyJson(edit.value));
  writer.uint(edit.counters.length);
  for (const counter of edit.counters)
    encodeCounter(counter.part === undefined ? writer : writer.uint(counter.part), counter);
  if (edit.tail !== undefined) encodeTail(writer, edit.tail);
}

function decodePending(reader: ByteReader): PendingEdit {
  const code = reader.u8();
  const kind = code & ~PENDING_IN_PART;
  const base = decodeDot(reader);
  const decodePart = () => inPart(code === kind ? undefined : reader.uint());
  const tag = decodePart();
  if (kind === PENDING_COUNT) return { kind: 'count', base, ...tag, ...decodeCounter(reader) };
  const dot = decodeDot(reader);
  if (kind === PENDING_DELETED) {
    assert(tag.part !== undefined, 'only a part is deleted');
    return { kind: 'deleted', base, path: [], dot, part: tag.part, by: decodeDots(reader) };
  }
  if (kind === PENDING_INITIAL_VALUE) {
    const [time, isRanked] = [reader.f64(), sameDot(base, RANKED_BASE)];
    const initial = { base, path: [] as const, dot, time, ...decodeInitialValue(reader, isRanked) };
    if (code === kind) return initial;
    const links = { rid: reader.string(), self: reader.string() };
    return { ...initial, ...tag, links, ...(isRanked && { priority: decodeRank(reader) }) };
  }
  const index = reader.uint();
  const context = VersionVector.decode(reader);
  const priority = decodeRank(reader);
  const time = reader.f64();
  const path = decodePath(reader);
  const value = kind === PENDING_REMOVED ? undefined : parseExact(reader.string());
  const counters: Counter[] = [];
  for (let left = reader.uint(); left > 0; left--)
    counters.push({ ...decodePart(), ...decodeCounter(reader) });
  const own = { dot, index, context, priority, time, path, value, counters, ...tag };
  if (kind === PENDING_APPEND) return { kind: 'placed', base, ...own, tail: decodeTail(reader) };
  return makingParents<PlacedEdit>({ kind: 'placed', base, ...own }, kind === PENDING_SET_WITH_PARENTS);
}

function encodeCounter(writer: ByteWriter, { path, terms, increments, makesParents }: Counter): void {
  if (makesParents) encodePath(writer, []);
  encodePath(writer, path);
  encodeTerms(writer, terms);
  encodeDots(writer, increments);
}

function decodeCounter(reader: ByteReader): Counter {
  const first = decodePath(reader);
  const path = first.length === 0 ? decodePath(reader) : first;
  return makingParents({ path, terms: decodeTerms(reader), increments: decodeDots(reader) }, path !== first);
}

function encodeTerms(writer: ByteWriter, terms: readonly number[]): void {
  writer.uint(terms.length);
  for (const term of terms) writer.f64(term);
}

function decodeTerms(reader: ByteReader): number[] {
  const terms: number[] = [];
  for (let left = reader.uint(); left > 0; left--) terms.push(reader.f64());
  return terms;
}

function encodeDots(writer: ByteWriter, dots: readonly Dot[]): void {
  writer.uint(dots.length);
  for (const dot of dots) encodeDot(writer, dot);
}

function decodeDots(reader: ByteReader): Dot[] {
  const dots: Dot[] = [];
  for (let left = reader.uint(); left > 0; left--) dots.push(decodeDot(reader));
  return dots;
}

/** @internal */
export function encodeDot(writer: ByteWriter, { origin, n }: Dot): void {
  writer.uint(origin).uint(n);
}

/** @internal */
export function decodeDot(reader: ByteReader): Dot {
  return { origin: reader.uint(), n: reader.uint() };
}
