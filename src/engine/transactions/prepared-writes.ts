/**
 * In the first phase of a commit across shards, each partition logs the writes that it promises to make,
 * without applying them. This is their encoding in that *prepare entry*. It has all that the shard needs,
 * also after a restart, to lock the items and to make the writes when the transaction commits.
 */
import { ByteReader, ByteWriter, forEachSteps, mapSteps, type Steps } from '../../base/index.ts';
import type { RetryKey } from '../../partition/index.ts';
import {
  decodePathEdits,
  decodeProgram,
  encodePathEdits,
  encodeProgram,
  type PartitionKey,
  parsePartitionKeyHeader,
} from '../../resource/index.ts';
import type { Change, PutChange } from '../model-operations.ts';
import { WRITE_WORK } from '../writes/draft.ts';

/** A logical partition, with the keys and unique values that the writes take in it. */
export interface PreparedScope {
  readonly partitionKey: PartitionKey;
  readonly epk: string;
  readonly taken: readonly string[];
}

export interface PreparedWrite {
  /** An index into `scopes`. */
  readonly scope: number;
  readonly id: string;
  /** Whether the write found an item. */
  readonly hasItem: boolean;
  readonly change: Change;
}

export interface PreparedWrites {
  readonly containerRid: string;
  readonly retry: RetryKey | undefined;
  readonly scopes: readonly PreparedScope[];
  readonly writes: readonly PreparedWrite[];
}

const FORMAT = 1;
const KINDS: readonly Change['kind'][] = ['put', 'delete', 'keep'];
const RESULT = 1;
const PROGRAM = 2;
const EDITS = 4;
const TTL = 8;
const UNINDEXED = 16;
const UPDATE = 32;
const EXPIRY = 64;
const HAS_ITEM = 128;

type AnyChange = Partial<Omit<PutChange, 'kind'>> & { readonly isExpiry?: boolean | undefined };

export function* encodePreparedWrites({
  containerRid,
  retry,
  scopes,
  writes,
}: PreparedWrites): Steps<Buffer> {
  const writer = new ByteWriter(1024)
    .u8(FORMAT)
    .string(containerRid)
    .u8(retry === undefined ? 0 : 1);
  if (retry !== undefined) writer.string(retry.session).uint(retry.sequence).uint(retry.statement);
  writer.uint(scopes.length);
  yield* forEachSteps(scopes, WRITE_WORK, ({ partitionKey, epk, taken }) => {
    writer.string(JSON.stringify(partitionKey.map((part) => (part === undefined ? {} : part))));
    writer.string(epk).uint(taken.length);
    for (const name of taken) writer.string(name);
  });
  writer.uint(writes.length);
  yield* forEachSteps(writes, WRITE_WORK, (write) => encodeWrite(writer, write));
  return writer.take();
}

function encodeWrite(writer: ByteWriter, { scope, id, hasItem, change }: PreparedWrite): void {
  const { body, result, program, edits, ttl, isUnindexed, isUpdate, isExpiry }: AnyChange = change;
  const marks = [result, program, edits, ttl !== undefined, isUnindexed, isUpdate, isExpiry, hasItem];
  const flags = marks.reduce<number>((sum, mark, bit) => (mark ? sum | (1 << bit) : sum), 0);
  writer.uint(scope).string(id).u8(KINDS.indexOf(change.kind)).u8(flags);
  if (body !== undefined) writer.bytes(body);
  if (result !== undefined) writer.bytes(result);
  if (program !== undefined) encodeProgram(writer, program);
  if (edits !== undefined) encodePathEdits(writer, edits);
  if (ttl !== undefined) writer.f64(ttl);
}

/** Bodies and results are views of `bytes`. @throws RangeError for another format. */
export function* decodePreparedWrites(bytes: Uint8Array): Steps<PreparedWrites> {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== FORMAT) throw new RangeError('prepared writes have an unknown format');
  const list = <T>(decode: () => T): Steps<T[]> => mapSteps(new Array(reader.uint()), WRITE_WORK, decode);
  return {
    containerRid: reader.string(),
    retry:
      reader.u8() === 0
        ? undefined
        : { session: reader.string(), sequence: reader.uint(), statement: reader.uint() },
    scopes: yield* list(() => ({
      partitionKey: parsePartitionKeyHeader(reader.string()),
      epk: reader.string(),
      taken: Array.from({ length: reader.uint() }, () => reader.string()),
    })),
    writes: yield* list(() => decodeWrite(reader)),
  };
}

function decodeWrite(reader: ByteReader): PreparedWrite {
  const [scope, id, kind, flags] = [reader.uint(), reader.string(), KINDS[reader.u8()], reader.u8()];
  const change = {
    kind,
    body: kind === 'put' ? reader.bytes() : undefined,
    result: flags & RESULT ? reader.bytes() : undefined,
    program: flags & PROGRAM ? decodeProgram(reader) : undefined,
    edits: flags & EDITS ? decodePathEdits(reader) : undefined,
    ttl: flags & TTL ? reader.f64() : undefined,
    isUnindexed: (flags & UNINDEXED) !== 0,
    isUpdate: (flags & UPDATE) !== 0,
    isExpiry: (flags & EXPIRY) !== 0,
  };
  return { scope, id, hasItem: (flags & HAS_ITEM) !== 0, change: change as Change };
}
