/**
 * The parts of a logged put that cluster versions 2 and 3 added: flags, then each part that is present.
 *
 * A *put* is a write that creates or replaces an item. Its optional parts are:
 * - `update`: the update itself, which other regions merge by replaying it;
 * - `overwrite`: for a full write, made while its region still kept updates of the item for replay;
 * - `acquisition`: the write that gave the item its present unique values;
 * - `assigned`: the paths that change streams report, for an update that is logged as a full write.
 * `isIdle` is only a flag.
 */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import {
  decodeAcquisition,
  decodeOverwrite,
  decodeUpdate,
  encodeAcquisition,
  encodeOverwrite,
  encodeUpdate,
  type Put,
} from '../../merge/index.ts';
import { decodePaths, encodePaths } from '../../resource/index.ts';

type Extension = Pick<Put, 'update' | 'overwrite' | 'acquisition' | 'assigned' | 'isIdle'>;

const UPDATE = 1;
const OVERWRITE = 2;
const ACQUISITION = 4;
const ASSIGNED = 64;
const IDLE = 128;

export function hasExtension({ update, overwrite, acquisition, assigned, isIdle }: Extension): boolean {
  return (update ?? overwrite ?? acquisition ?? assigned ?? isIdle) !== undefined;
}

export function encodeExtension(
  writer: ByteWriter,
  { update, overwrite, acquisition, assigned, isIdle }: Extension,
): void {
  writer.u8(
    (update ? UPDATE : 0) |
      (overwrite ? OVERWRITE : 0) |
      (acquisition ? ACQUISITION : 0) |
      (assigned ? ASSIGNED : 0) |
      (isIdle ? IDLE : 0),
  );
  if (update) encodeUpdate(writer, update);
  if (overwrite) encodeOverwrite(writer, overwrite);
  if (acquisition) encodeAcquisition(writer, acquisition);
  if (assigned) encodePaths(writer, assigned);
}

/** @throws RangeError when the bytes are not an extension. */
export function decodeExtension(reader: ByteReader): Extension {
  const flags = reader.u8();
  if (flags & ~(UPDATE | OVERWRITE | ACQUISITION | ASSIGNED | IDLE))
    throw new RangeError(`a put has unknown parts ${flags}`);
  return {
    update: flags & UPDATE ? decodeUpdate(reader) : undefined,
    overwrite: flags & OVERWRITE ? decodeOverwrite(reader) : undefined,
    acquisition: flags & ACQUISITION ? decodeAcquisition(reader) : undefined,
    assigned: flags & ASSIGNED ? decodePaths(reader) : undefined,
    isIdle: flags & IDLE ? true : undefined,
  };
}
