/** A model of the statements in postgres-blobs.ts and postgres-objects.ts. */
import {
  type BlobStore,
  LogEngineError,
  lacksStore,
  type ObjectRows,
  packReferenceOf,
} from '../../../src/log/index.ts';
import type { Call, Stream } from './simulated-engine.ts';

export interface Row {
  readonly start: number;
  readonly stop: number;
  readonly key?: string;
}

const EMPTY = Buffer.alloc(0);

const rowsOf = ({ blobs, rows }: Stream, name: string) => (blobs.has(name) && rows.get(name)) || [];

function changer(call: Call, claim: string) {
  return async (effect: (stream: Stream) => unknown) => {
    const isLeader = await call('write', (stream) => {
      if (stream.head.claim === claim) effect(stream);
      return stream.head.claim === claim;
    });
    if (!isLeader) throw new LogEngineError('not the leader');
  };
}

function write(stream: Stream, name: string, start: number, bytes: Uint8Array, key?: string): void {
  const kept = rowsOf(stream, name)
    .filter((row) => row.start < start)
    .map((row) => ({ ...row, stop: Math.min(row.stop, start) }));
  stream.rows.set(name, [...kept, { start, stop: start + bytes.length, key }]);
  stream.blobs.set(name, Buffer.concat([(stream.blobs.get(name) ?? EMPTY).subarray(0, start), bytes]));
}

export function blobsOf(call: Call, claim: string): BlobStore {
  const change = changer(call, claim);
  const read = (stream: Stream, name: string, offset: number, stop: number) =>
    rowsOf(stream, name).some((row) => row.key && row.start < stop && offset < row.stop)
      ? Promise.reject(lacksStore())
      : Buffer.from((stream.blobs.get(name) ?? EMPTY).subarray(offset, stop));
  return {
    list: () => call('read', ({ blobs }) => [...blobs.keys()].sort()),
    size: (name) => call('read', ({ blobs }) => blobs.get(name)?.length ?? 0),
    read: (name, offset, length) =>
      call('read', (stream) => {
        const result = read(stream, name, offset, offset + length);
        // The response may be lost.
        if (result instanceof Promise) result.catch(() => undefined);
        return result;
      }),
    write: (name, offset, bytes) => change((stream) => write(stream, name, offset, bytes)),
    sync: async () => undefined,
    rename: (from, to) =>
      change(({ blobs, rows }) => {
        if (blobs.has(from)) for (const map of [blobs, rows]) map.set(to, map.get(from)).delete(from);
      }),
    remove: (name) => change(({ blobs, rows }) => blobs.delete(name) && rows.delete(name)),
  };
}

/** The keys that a stream's rows point to. */
export function keysIn(stream: Stream): string[] {
  const pointers = [...stream.blobs.keys()].flatMap((name) => rowsOf(stream, name));
  return [...pointers, ...stream.batches.map(packReferenceOf)].flatMap((row) => row?.key ?? []);
}

export function bytesIn(stream: Stream): number {
  const rows = [...stream.blobs.keys()].flatMap((name) => rowsOf(stream, name));
  const sizes = rows.map(({ start, stop, key }) => key?.length ?? stop - start);
  return [...sizes, ...stream.batches.map(({ data }) => data.length)].reduce((sum, size) => sum + size, 0);
}

export function objectRowsOf(call: Call, claim: string): ObjectRows {
  const change = changer(call, claim);
  return {
    rowAt: (name, offset, length) =>
      call('read', (stream) => {
        const row = rowsOf(stream, name).find(({ stop }) => stop > offset);
        if (row === undefined || row.key !== undefined) return row;
        const data = Buffer.from(
          stream.blobs.get(name).subarray(offset, Math.min(row.stop, offset + length)),
        );
        return { start: row.start, stop: row.stop, data };
      }),
    link: (name, { start, stop, key }, tail) =>
      change((stream) => {
        write(stream, name, start, Buffer.alloc(stop - start), key);
        write(stream, name, stop, tail);
      }),
    moveOut: (name, pointer) =>
      change((stream) => {
        const rows = rowsOf(stream, name);
        const last = rows.find(({ start, stop }) => stop === pointer.stop && start >= pointer.start);
        if (last === undefined) return;
        const kept = rows.filter(({ start, stop }) => start < pointer.start || stop >= pointer.stop);
        stream.rows.set(
          name,
          kept.map((row) => (row === last ? pointer : row)),
        );
        stream.blobs.set(name, Buffer.from(stream.blobs.get(name)).fill(0, pointer.start, pointer.stop));
      }),
    pack: (reference) =>
      change((stream) => {
        const isInside = ({ partition, firstLsn, lastLsn }) =>
          partition === reference.partition && firstLsn >= reference.firstLsn && lastLsn <= reference.lastLsn;
        const last = stream.batches.find((row) => isInside(row) && row.lastLsn === reference.lastLsn);
        if (last === undefined) return;
        stream.batches = stream.batches.flatMap((row) =>
          row === last ? reference : isInside(row) ? [] : row,
        );
      }),
    inlineRows: (bytesMin) =>
      call('read', (stream) =>
        [...stream.blobs.keys()].sort().flatMap((name) => {
          const rows = rowsOf(stream, name).filter(({ key }) => key === undefined);
          const bytes = rows.reduce((sum, { start, stop }) => sum + stop - start, 0);
          return bytes > bytesMin ? rows.map(({ start, stop }) => ({ name, start, stop })) : [];
        }),
      ),
    keys: () => call('read', keysIn),
    heldBytes: () => call('read', bytesIn),
  };
}
