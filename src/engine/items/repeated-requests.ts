/**
 * Gives a NoSQL write that is sent again its first reply. The write's log entry has a retry record (decision
 * 132) under `RequestContext.requestId`, with the reply of each of its operations.
 */
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { type PartitionReader, type RetryRecord, requestKey, type StoredPut } from '../../partition/index.ts';
import { renamedVersion, type VersionName, versionNameOf } from './version-names.ts';

export interface FirstReply {
  readonly status: 200 | 201 | 204 | 304;
  readonly charge: number;
  readonly etag?: string | undefined;
  readonly body?: Buffer | undefined;
  /** Of a stored procedure. */
  readonly log?: string | undefined;
}

/** The items that the request has sent, by operation. A record omits what a reply repeats of them. */
type Sent = readonly (Buffer | undefined)[];

interface Execution {
  readonly replies: readonly FirstReply[];
  readonly sent?: Sent;
  readonly writeCount: number;
  /**
   * Any version that it has written. Its etag is final only if no other write is logged before the commit.
   */
  readonly seen: StoredPut | undefined;
}

export function recordOf(
  requestId: string,
  { replies, sent = [], writeCount, seen }: Execution,
): RetryRecord {
  const { etag = '', ts = 0 } = seen === undefined ? {} : versionNameOf(seen);
  const writer = new ByteWriter(128).string(etag).uint(ts);
  for (const [at, { status, charge, etag: own = '', body, log = '' }] of replies.entries()) {
    writer.uint(status).f64(charge).string(own).string(log);
    const shared = body === undefined ? 0 : sharedLength(body, sent[at]);
    writer.uint(body === undefined ? 0 : 1 + shared);
    if (body !== undefined) writer.bytes(body.subarray(shared));
  }
  return { writeCount, result: writer.finish(), ...requestKey(requestId) };
}

/** Undefined if the partition has no write of this request. Resolves once that write is durable. */
export function firstReplies(
  partition: PartitionReader,
  requestId: string | undefined,
  sent: Sent = [],
): Promise<FirstReply[]> | undefined {
  const earlier = requestId === undefined ? undefined : partition.retries.findRequest(requestId);
  if (earlier === undefined) return undefined;
  const reader = new ByteReader(earlier.result);
  const seen: VersionName = { etag: reader.string(), ts: reader.uint() };
  const logged = versionNameOf(earlier);
  const isRenamed = seen.etag !== '' && seen.etag !== logged.etag;
  const replies: FirstReply[] = [];
  while (reader.remaining > 0) {
    const [status, charge, etag, log] = [reader.uint(), reader.f64(), reader.string(), reader.string()];
    const shared = reader.uint() - 1;
    const start = sent[replies.length]?.subarray(0, shared) ?? Buffer.alloc(0);
    const body = shared < 0 ? undefined : Buffer.concat([start, reader.bytes()]);
    replies.push({
      status: status as FirstReply['status'],
      charge,
      log,
      etag: isRenamed && etag === seen.etag ? logged.etag : etag || undefined,
      body: isRenamed && body ? Buffer.from(renamedVersion(body.toString(), seen, logged)) : body,
    });
  }
  return Promise.resolve(partition.settled(partition.applied.lsn)).then(() => replies);
}

function sharedLength(body: Buffer, sent: Buffer | undefined): number {
  const end = Math.min(body.length, sent?.length ?? 0);
  let at = 0;
  while (at < end && body[at] === sent?.[at]) at++;
  return at;
}
