/**
 * What a partition logs and stores for the transactions that commit across shards (decision 197).
 *
 * In the first phase, each partition that the transaction writes logs a *prepare* record with its
 * *transaction part*: the writes, not yet applied. In the second, it logs a *commit* with those writes, or an
 * *abort*; the part is then *finished*. A *family* is a partition with all that descend from it by splits and
 * moves.
 */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import type { ItemKey } from './item-key.ts';
import type { JointPart, OtherPart } from './joint-record.ts';

/** Keys of a partition family, in terms that survive splits and moves. */
export type PartKeys = Omit<JointPart, 'n'>;

/** One partition's part of a transaction, named by the dot of its prepare entry. */
export interface PreparedPart extends OtherPart {
  /** When it prepared, the partition had finished all parts of this origin with a lower dot than this. */
  readonly floor: number;
}

/** A shard's promise that it can commit all of its parts. */
export interface Vote {
  /** The lowest commit order that the shard accepts. No two shards propose the same number. */
  readonly proposal: number;
  readonly parts: readonly PreparedPart[];
}

/** A key that a transaction writes. Whichever shard holds it later knows the vote of `shard`. */
export interface Participant extends PartKeys {
  readonly shard: number;
}

export interface PrepareRecord {
  readonly phase: 'prepare';
  readonly id: string;
  readonly vote: Vote;
  /** One for each partition of the transaction, in all shards. */
  readonly participants: readonly Participant[];
  /** The items that no other entry may change until the part is finished. */
  readonly keys: readonly ItemKey[];
  /** The writes to this partition, in the engine's encoding. */
  readonly writes: Uint8Array;
  /** For a decided transaction: the generation of fences that its commit entry carries, however late. */
  readonly generation?: number | undefined;
}

/** The outcome of a transaction for which all shards have voted. */
export interface CommitDecision {
  /** The highest proposal. Each shard applies its parts in rising order. */
  readonly order: number;
  readonly parts: readonly PreparedPart[];
}

export interface CommitRecord extends CommitDecision {
  readonly phase: 'commit';
  readonly id: string;
}

export type TwoPhaseRecord = PrepareRecord | CommitRecord | { readonly phase: 'abort'; readonly id: string };

export interface RememberedCommit extends CommitRecord {
  /** The indexes of the parts that are not known to be finished. */
  readonly unfinished: readonly number[];
}

/** A partition's share of `Position`. Immutable. */
export interface TwoPhaseState {
  /** The parts that are neither committed nor aborted, of every origin. */
  readonly prepared: readonly PrepareRecord[];
  /** The commits that another partition may still ask about, or lack. Oldest first. */
  readonly committed: readonly RememberedCommit[];
}

export const NO_TWO_PHASE_STATE: TwoPhaseState = { prepared: [], committed: [] };

const PHASES: readonly TwoPhaseRecord['phase'][] = ['prepare', 'commit', 'abort'];

/** Added to the phase if a generation follows the id. */
const WITH_GENERATION = 128;

export function encodeTwoPhaseRecord(writer: ByteWriter, record: TwoPhaseRecord): void {
  const generation = record.phase === 'prepare' ? record.generation : undefined;
  writer
    .u8(PHASES.indexOf(record.phase) + (generation === undefined ? 0 : WITH_GENERATION))
    .string(record.id);
  if (generation !== undefined) writer.uint(generation);
  if (record.phase === 'commit') encodeParts(writer.uint(record.order), record.parts);
  if (record.phase !== 'prepare') return;
  encodeParts(writer.uint(record.vote.proposal), record.vote.parts);
  encodeList(writer, record.participants, (one) => encodeKeys(writer, one).uint(one.shard));
  encodeList(writer, record.keys, (key) => writer.string(key));
  writer.bytes(record.writes);
}

/** The writes are a view of the reader's bytes. @throws RangeError for an unknown phase. */
export function decodeTwoPhaseRecord(reader: ByteReader): TwoPhaseRecord {
  const code = reader.u8();
  const [phase, id] = [PHASES[code % WITH_GENERATION], reader.string()];
  if (phase === undefined) throw new RangeError('a transaction record has an unknown phase');
  if (phase === 'abort') return { phase, id };
  if (phase === 'commit') return { phase, id, order: reader.uint(), parts: decodeParts(reader) };
  return {
    phase,
    id,
    ...(code >= WITH_GENERATION && { generation: reader.uint() }),
    vote: { proposal: reader.uint(), parts: decodeParts(reader) },
    participants: decodeList(reader, () => ({ ...decodeKeys(reader), shard: reader.uint() })),
    keys: decodeList(reader, () => reader.string()),
    writes: reader.bytes(),
  };
}

export function encodeTwoPhaseState(writer: ByteWriter, { prepared, committed }: TwoPhaseState): void {
  encodeList(writer, prepared, (record) => encodeTwoPhaseRecord(writer, record));
  encodeList(writer, committed, (record) => {
    encodeTwoPhaseRecord(writer, record);
    encodeList(writer, record.unfinished, (index) => writer.uint(index));
  });
}

export function decodeTwoPhaseState(reader: ByteReader): TwoPhaseState {
  return {
    prepared: decodeList(reader, () => decodeTwoPhaseRecord(reader) as PrepareRecord),
    committed: decodeList(reader, () => ({
      ...(decodeTwoPhaseRecord(reader) as CommitRecord),
      unfinished: decodeList(reader, () => reader.uint()),
    })),
  };
}

function encodeParts(writer: ByteWriter, parts: readonly PreparedPart[]): void {
  encodeList(writer, parts, (part) =>
    encodeKeys(writer, part).uint(part.origin).uint(part.n).uint(part.floor),
  );
}

function decodeParts(reader: ByteReader): PreparedPart[] {
  return decodeList(reader, () => ({
    ...decodeKeys(reader),
    origin: reader.uint(),
    n: reader.uint(),
    floor: reader.uint(),
  }));
}

function encodeKeys(writer: ByteWriter, { family, first, last }: PartKeys): ByteWriter {
  return writer.uint(family).string(first).string(last);
}

function decodeKeys(reader: ByteReader): PartKeys {
  return { family: reader.uint(), first: reader.string(), last: reader.string() };
}

function encodeList<T>(writer: ByteWriter, list: readonly T[], encode: (one: T) => unknown): void {
  writer.uint(list.length);
  for (const one of list) encode(one);
}

function decodeList<T>(reader: ByteReader, decode: () => T): T[] {
  return Array.from({ length: reader.uint() }, decode);
}
