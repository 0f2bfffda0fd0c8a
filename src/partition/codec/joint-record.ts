/** The record that links the entries of a transaction over several logical partitions (decision 133). */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { decodePaths, type EffectivePartitionKey, encodePaths } from '../../resource/index.ts';
import type { ItemKey } from './item-key.ts';

/** Names one entry of a transaction in terms that survive splits and moves. All have the same origin. */
export interface JointPart {
  /** See `Partition.family`. */
  readonly family: PartitionNumber;
  /** Inclusive bounds of the logical partitions that the entry changes: those of its partition's range. */
  readonly first: EffectivePartitionKey;
  readonly last: EffectivePartitionKey;
  /** The counter of the entry's dot. */
  readonly n: number;
}

/** A part that some partition must have, because a transaction has written to another. */
export interface OtherPart extends JointPart {
  readonly origin: Origin;
}

/** One write of a transaction that wrote some item more than once. Only change streams read it. */
export interface WriteStep {
  readonly itemKey: ItemKey;
  readonly kind: 'create' | 'replace' | 'patch' | 'delete';
  /** The item's text after the step. Empty after a delete, and if the entry's own put has that text. */
  readonly body: Uint8Array;
  /** For a patch: the paths of its edits, or none if it was written whole. */
  readonly assigned?: readonly (readonly string[])[] | undefined;
}

export interface JointRecord {
  /** All entries of the transaction, this one included. Empty if it changed one logical partition. */
  readonly parts: readonly JointPart[];
  /** This entry's writes in order. Empty if no item was written twice, or if the steps were too large. */
  readonly steps: readonly WriteStep[];
}

const STEP_KINDS: readonly WriteStep['kind'][] = ['create', 'replace', 'patch', 'delete'];
const FLAG_ASSIGNED = 128;

export function encodeJointRecord(writer: ByteWriter, { parts, steps }: JointRecord): void {
  writer.uint(parts.length);
  for (const part of parts) encodePart(writer, part);
  writer.uint(steps.length);
  for (const { itemKey, kind, body, assigned } of steps) {
    writer.string(itemKey).u8(STEP_KINDS.indexOf(kind) | (assigned ? FLAG_ASSIGNED : 0));
    writer.bytes(body);
    if (assigned) encodePaths(writer, assigned);
  }
}

/** The bodies are views of the reader's bytes. */
export function decodeJointRecord(reader: ByteReader): JointRecord {
  const parts: JointPart[] = [];
  for (let left = reader.uint(); left > 0; left--) parts.push(decodePart(reader));
  const steps: WriteStep[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const [itemKey, code] = [reader.string(), reader.u8()];
    const kind = STEP_KINDS[code & ~FLAG_ASSIGNED];
    if (kind === undefined) throw new RangeError('a step of a transaction has an unknown kind');
    const step = { itemKey, kind, body: reader.bytes() };
    steps.push(code & FLAG_ASSIGNED ? { ...step, assigned: decodePaths(reader) } : step);
  }
  return { parts, steps };
}

export function encodeOtherParts(writer: ByteWriter, parts: readonly OtherPart[]): void {
  writer.uint(parts.length);
  for (const part of parts) encodePart(writer.uint(part.origin), part);
}

export function decodeOtherParts(reader: ByteReader): OtherPart[] {
  return Array.from({ length: reader.uint() }, () => ({ origin: reader.uint(), ...decodePart(reader) }));
}

function encodePart(writer: ByteWriter, { family, first, last, n }: JointPart): void {
  writer.uint(family).string(first).string(last).uint(n);
}

function decodePart(reader: ByteReader): JointPart {
  return { family: reader.uint(), first: reader.string(), last: reader.string(), n: reader.uint() };
}
