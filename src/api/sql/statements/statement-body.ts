/**
 * The body of `POST /_statements` may be compressed with gzip. A row of 16 MiB can take many times
 * that as JSON, but compressed it fits what a listener reads before it knows the caller.
 */
import { gunzipSync } from 'node:zlib';
import { DatabaseError } from '../../../errors/index.ts';
import { LARGE_ITEM_LIMITS } from '../../../resource/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';

/** Only the write of a single row may be larger. */
export const USUAL_BYTES_MAX = 4 << 20;
/** Parsing takes memory for each value. No row has more commas and brackets than it has bytes in its API. */
const MARKS_MAX = 17 << 20;
const [COMMA, BRACKET, BRACE] = [0x2c, 0x5b, 0x7b];

export const tooLarge = (): DatabaseError =>
  new DatabaseError('RequestEntityTooLarge', 'A statement has at most 4 MiB, or writes one row of 16 MiB.');

/** @throws DatabaseError */
export function unpackedBody({ headers, body }: HttpRequest, isReadOnly: boolean): Buffer {
  if (headers['content-encoding'] !== 'gzip') return body;
  let bytes: Buffer;
  try {
    bytes = gunzipSync(body, { maxOutputLength: isReadOnly ? USUAL_BYTES_MAX : LARGE_ITEM_LIMITS.bytesMax });
  } catch (error) {
    throw error instanceof RangeError
      ? tooLarge()
      : new DatabaseError('BadRequest', 'The body is not valid gzip.');
  }
  for (let at = 0, marks = 0; marks + bytes.length - at > MARKS_MAX; at++) {
    const byte = bytes[at];
    if ((byte === COMMA || byte === BRACKET || byte === BRACE) && ++marks > MARKS_MAX) throw tooLarge();
  }
  return bytes;
}
