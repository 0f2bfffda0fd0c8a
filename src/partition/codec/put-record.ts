/**
 * The stored form of a *put*: one version of an item. Its *put head* has what a merge needs, such as the
 * write's id (`dot`), time and conflict priority, and optional flags (*put marks*). Its *body* is the item's
 * JSON text. The item number (`incarnation`) is not part of this form, so the reader supplies it.
 */
import type { ByteReader, ByteWriter } from '../../base/index.ts';
import {
  decodePutHead,
  encodePutHead,
  type Incarnation,
  isUnmarked,
  marksOf,
  type StoredPut,
} from '../../merge/index.ts';

/** Encodes a write without its item number. The body comes last, and has no length prefix. */
export function writePut(writer: ByteWriter, put: StoredPut): ByteWriter {
  encodePutHead(writer, put);
  return writer.raw(put.body);
}

/** Decodes the output of `writePut`, and adds the item number. The body is a view, or the given one. */
export function readPut(reader: ByteReader, incarnation: Incarnation, body?: Buffer): StoredPut {
  const head = decodePutHead(reader);
  const { dot, time, priority, ttl, patch } = head;
  const put = { dot, time, incarnation, priority, ttl, patch, body: body ?? reader.rest() };
  return isUnmarked(head) ? put : Object.assign(put, marksOf(head));
}
