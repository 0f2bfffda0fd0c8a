/** The bytes of the number at a conflict resolution path. */
import { type ByteReader, type ByteWriter, isLong, numberOfText } from '../base/index.ts';

/** A double; or, for a long, NaN and its digits. Only accounts with `exactIntegers` write those. */
export function encodePriority(writer: ByteWriter, priority: number | bigint): void {
  if (isLong(priority)) writer.f64(Number.NaN).string(String(priority));
  else writer.f64(priority);
}

export function decodePriority(reader: ByteReader): number | bigint {
  const double = reader.f64();
  return Number.isNaN(double) ? numberOfText(reader.string()) : double;
}

/** A priority that may be missing. */
export function encodeRank(writer: ByteWriter, priority: number | bigint | undefined): void {
  writer.u8(priority === undefined ? 0 : 1);
  if (priority !== undefined) encodePriority(writer, priority);
}

export function decodeRank(reader: ByteReader): number | bigint | undefined {
  return reader.u8() === 1 ? decodePriority(reader) : undefined;
}
