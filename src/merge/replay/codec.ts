/**
 * The bytes of updates and overwrites in the log, and of histories in the store. An *update* is a write by
 * operators that regions may run again, and an item's *replay history* keeps recent ones as *replay steps*.
 * An *overwrite* is what a full write records about those steps. history.ts and ../operation.ts explain the
 * fields.
 */

import { type ByteReader, ByteWriter } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import {
  decodePath,
  decodePaths,
  decodeProgram,
  encodePath,
  encodePaths,
  encodeProgram,
} from '../../resource/index.ts';
import {
  decodeAcquisition,
  decodeDot,
  decodeItemState,
  encodeAcquisition,
  encodeDot,
  encodeItemState,
} from '../item-codec.ts';
import type { IncludedUpdate, Overwrite, Update, UpdateRole } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { isLargeBody } from '../rehearsal.ts';
import { emptyHistory, type Run, type Stamped, type Step, type UpdateHistory } from './history.ts';

function encodeList<T>(writer: ByteWriter, list: readonly T[], encode: (one: T) => void): void {
  writer.uint(list.length);
  for (const one of list) encode(one);
}

function decodeList<T>(reader: ByteReader, decode: () => T): T[] {
  const list: T[] = [];
  for (let left = reader.uint(); left > 0; left--) list.push(decode());
  return list;
}

const ROLES = ['plain', 'creation', 'run', 'checkpoint', 'cancellation'] as const;
const ROLE_IN_TRAIL = 128;

/** Program, turn, hashes, assigned paths, role, and the role's key name or write number. */
export function encodeUpdate(
  writer: ByteWriter,
  { program, turn, foundHashes, assigned, role }: Update,
): void {
  encodeProgram(writer, program);
  encodeList(writer.f64(turn), foundHashes, (hash) => writer.u32be(hash));
  encodePaths(writer, assigned);
  writer.u8(ROLES.indexOf(role.kind) | (role.kind === 'run' && role.isInTrail ? ROLE_IN_TRAIL : 0));
  if (role.kind === 'creation') writer.string(role.uniqueKey ?? '');
  if (role.kind === 'run') writer.uint(role.first);
  if (role.kind === 'cancellation') writer.uint(role.target);
}

/** @throws RangeError when the bytes are not an update. */
export function decodeUpdate(reader: ByteReader): Update {
  const program = decodeProgram(reader);
  const turn = reader.f64();
  const foundHashes = decodeList(reader, () => reader.u32be());
  return { program, turn, foundHashes, assigned: decodePaths(reader), role: decodeRole(reader) };
}

function decodeRole(reader: ByteReader): UpdateRole {
  const code = reader.u8();
  const kind = ROLES[code & ~ROLE_IN_TRAIL];
  if (kind === undefined) throw new RangeError('an update with an unknown role');
  if (kind === 'creation') return { kind, uniqueKey: reader.string() || undefined };
  if (kind === 'run') return { kind, first: reader.uint(), isInTrail: (code & ROLE_IN_TRAIL) !== 0 };
  return kind === 'cancellation' ? { kind, target: reader.uint() } : { kind };
}

const OVERWRITE_CHANGES = 1;
const OVERWRITE_COMPACTION = 2;
const OVERWRITE_INCLUDED = 4;
const INCLUDED_KINDS = ['assignment', 'move', 'other'] as const;

/** Flags, [changes: path and dot of each], runs: first dot and amounts of each, [included updates]. */
export function encodeOverwrite(
  writer: ByteWriter,
  { changes, runs, included, isCompaction }: Overwrite,
): void {
  writer.u8(
    (changes ? OVERWRITE_CHANGES : 0) |
      (isCompaction ? OVERWRITE_COMPACTION : 0) |
      (included ? OVERWRITE_INCLUDED : 0),
  );
  if (changes !== undefined)
    encodeList(writer, changes, ({ path, by }) => {
      encodePath(writer, path);
      encodeDot(writer, by);
    });
  encodeList(writer, runs, ({ first, amounts }) => {
    encodeDot(writer, first);
    encodePath(writer, amounts);
  });
  if (included !== undefined)
    encodeList(writer, included, ({ kind, turn, path, by }) => {
      encodePath(writer.u8(INCLUDED_KINDS.indexOf(kind)).f64(turn), path);
      encodeDot(writer, by);
    });
}

export function decodeOverwrite(reader: ByteReader): Overwrite {
  const flags = reader.u8();
  const changes =
    flags & OVERWRITE_CHANGES
      ? decodeList(reader, () => ({ path: decodePath(reader), by: decodeDot(reader) }))
      : undefined;
  const runs = decodeList(reader, () => ({ first: decodeDot(reader), amounts: decodePath(reader) }));
  const included = flags & OVERWRITE_INCLUDED ? decodeList(reader, () => decodeIncluded(reader)) : undefined;
  return { changes, runs, included, isCompaction: (flags & OVERWRITE_COMPACTION) !== 0 };
}

function decodeIncluded(reader: ByteReader): IncludedUpdate {
  const kind = INCLUDED_KINDS[reader.u8()];
  if (kind === undefined) throw new RangeError('an included update of an unknown kind');
  return { kind, turn: reader.f64(), path: decodePath(reader), by: decodeDot(reader) };
}

function encodeStamp(writer: ByteWriter, { dot, context }: Stamped): void {
  encodeDot(writer, dot);
  context.encode(writer);
}

function decodeStamp(reader: ByteReader): Stamped {
  return { dot: decodeDot(reader), context: VersionVector.decode(reader) };
}

/** Whether it is at rest, last turn, register, steps, overwrites, expiries. */
export function encodeHistory(writer: ByteWriter, history: UpdateHistory): void {
  encodeItemState(writer.u8(history.isAtRest ? 1 : 0).f64(history.lastTurn), history.register);
  encodeList(writer, history.steps, (step) => encodeStep(writer, step));
  encodeList(writer, history.overwrites, (overwrite) => {
    encodeStamp(writer, overwrite);
    encodeOverwrite(writer, overwrite);
  });
  encodeList(writer, history.expiries, (expiry) => encodeStamp(writer, expiry));
}

/** Bodies are views of the reader's bytes. */
/** Lists large bodies in place of copying them. */
class BodyListingWriter extends ByteWriter {
  readonly bodies: Uint8Array[] = [];

  override raw(value: Uint8Array): this {
    if (!isLargeBody(value)) return super.raw(value);
    this.bodies.push(value);
    return this;
  }
}

/** All that a replay depends on; see ../rehearsal.ts. */
export function replayInputsOf(
  base: StoredPut | undefined,
  overwrite: UpdateHistory['overwrites'][number] | undefined,
  steps: readonly Step[],
): Uint8Array[] {
  const writer = new BodyListingWriter();
  const history = emptyHistory({ siblings: base ? [base] : [], tombstones: [] });
  encodeHistory(writer, { ...history, steps, overwrites: overwrite ? [overwrite] : [] });
  return [writer.take(), ...writer.bodies];
}

export function decodeHistory(reader: ByteReader): UpdateHistory {
  return {
    isAtRest: reader.u8() === 1,
    lastTurn: reader.f64(),
    register: decodeItemState(reader),
    steps: decodeList(reader, () => decodeStep(reader)),
    overwrites: decodeList(reader, () => ({ ...decodeStamp(reader), ...decodeOverwrite(reader) })),
    expiries: decodeList(reader, () => decodeStamp(reader)),
    isStale: false,
  };
}

const STEP_UNINDEXED = 1;
const STEP_CREATION = 2;
const STEP_CHECKPOINT = 4;
const STEP_RUN = 8;
const STEP_CANCELLATION = 16;
const STEP_REPORTED = 32;
const STEP_ACQUISITION = 64;
const STEP_PINS = 128;
const RUN_TRAIL = 4;

/**
 * Flags, dot, context, turn, incarnation, program, hashes, [acquisition], [body and key name], [body], [run],
 * [pins], [the reported range, for a run with a trail].
 */
function encodeStep(writer: ByteWriter, step: Step): void {
  const { creation, checkpoint, run, pins, reported } = step;
  writer.u8(
    (step.isUnindexed ? STEP_UNINDEXED : 0) |
      (creation ? STEP_CREATION : 0) |
      (checkpoint ? STEP_CHECKPOINT : 0) |
      (run ? STEP_RUN : 0) |
      (step.isCancellation ? STEP_CANCELLATION : 0) |
      (reported ? STEP_REPORTED : 0) |
      (pins ? STEP_PINS : 0) |
      (step.acquisition ? STEP_ACQUISITION : 0),
  );
  encodeStamp(writer, step);
  encodeProgram(writer.f64(step.turn).uint(step.incarnation), step.program);
  encodeList(writer, step.foundHashes, (hash) => writer.u32be(hash));
  if (step.acquisition) encodeAcquisition(writer, step.acquisition);
  if (creation) writer.bytes(creation.body).string(creation.uniqueKey ?? '');
  if (checkpoint) writer.bytes(checkpoint);
  if (run) encodeRun(writer, run);
  if (pins) encodeList(writer, pins, (pin) => writer.f64(pin));
  if (reported && run?.trail) writer.uint(reported.from).uint(reported.to);
}

function encodeRun(writer: ByteWriter, run: Run): void {
  writer.uint(run.first).uint(run.count).f64(run.lastTurn);
  writer.u8((run.closedBy ? 2 : Number(run.isBroken)) | (run.trail ? RUN_TRAIL : 0));
  if (run.closedBy) encodeDot(writer, run.closedBy);
  if (run.trail) writer.uint(run.trail.count).string(run.trail.text);
}

function decodeStep(reader: ByteReader): Step {
  const flags = reader.u8();
  const step: Step = {
    dot: decodeDot(reader),
    context: VersionVector.decode(reader),
    turn: reader.f64(),
    incarnation: reader.uint(),
    program: decodeProgram(reader),
    foundHashes: decodeList(reader, () => reader.u32be()),
    isUnindexed: (flags & STEP_UNINDEXED) !== 0,
    acquisition: flags & STEP_ACQUISITION ? decodeAcquisition(reader) : undefined,
    creation:
      flags & STEP_CREATION ? { body: reader.bytes(), uniqueKey: reader.string() || undefined } : undefined,
    checkpoint: flags & STEP_CHECKPOINT ? reader.bytes() : undefined,
    run: flags & STEP_RUN ? decodeRun(reader) : undefined,
    isCancellation: (flags & STEP_CANCELLATION) !== 0,
    reported: undefined,
    pins: flags & STEP_PINS ? decodeList(reader, () => reader.f64()) : undefined,
  };
  if ((flags & STEP_REPORTED) === 0) return step;
  const [from, to] = step.run?.trail ? [reader.uint(), reader.uint()] : [0, step.run?.count ?? 1];
  return { ...step, reported: { from, to } };
}

/** The status is 0 for an open run, 1 for a broken one, and 2 for a closed one, which has a dot. */
function decodeRun(reader: ByteReader): Run {
  const [first, count, lastTurn, code] = [reader.uint(), reader.uint(), reader.f64(), reader.u8()];
  const status = code & ~RUN_TRAIL;
  return {
    first,
    count,
    lastTurn,
    isBroken: status > 0,
    closedBy: status === 2 ? decodeDot(reader) : undefined,
    trail: code & RUN_TRAIL ? { count: reader.uint(), text: reader.string() } : undefined,
  };
}
