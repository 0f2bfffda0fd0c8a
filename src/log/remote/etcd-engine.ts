/**
 * A stream of a few partitions in etcd, over its JSON gateway. Keys below the stream's prefix:
 *
 *   meta/head, meta/extent/P, meta/last/P    read together as a snapshot
 *   batch/P/LAST                             a StoredBatch
 *   chunk/P/LAST/CLAIM/N                     the data of a batch that does not fit into one request
 */
import type { Batch, Lsn, PartitionNumber } from '../log.ts';
import { type EngineHealth, ETCD_REVISIONS_MAX, etcdHealth } from './engine-health.ts';
import type { EngineOptions } from './engine-options.ts';
import { EtcdMember } from './etcd-member.ts';
import {
  type Extent,
  type Group,
  type LogEngine,
  LogEngineError,
  newStreamHead,
  type StreamHead,
  type StreamSnapshot,
} from './log-engine.ts';

/** etcd refuses requests above 1.5 MiB. */
const CHUNK_BYTES = 1 << 20;
const INLINE_BYTES_MAX = 16 << 10;
const READ_KEYS_MAX = 128;
const HEAD = 'meta/head';

interface StoredBatch {
  readonly firstLsn: Lsn;
  readonly lastLsn: Lsn;
  /** Base64; empty if the data is in the keys `chunks`. */
  readonly inline: string;
  readonly chunks: readonly string[];
}

export class EtcdEngine implements LogEngine {
  readonly #options: EngineOptions;
  readonly #url: URL | undefined;
  readonly #members: EtcdMember[];
  readonly #prefix: string;
  #current = 0;

  constructor(urls: readonly URL[], options: EngineOptions) {
    this.#options = options;
    this.#prefix = `${urls[0]?.pathname.replace(/\/$/, '') || '/orrery'}/${options.stream}/`;
    this.#url = urls[0];
    this.#members = urls.map((url) => new EtcdMember(url));
  }

  async peek(): Promise<StreamHead> {
    const found = (await this.#range({ key: this.#key(HEAD) })).get(HEAD);
    if (found !== undefined) return parse(found);
    await this.#call('txn', {
      compare: [{ key: this.#key(HEAD), target: 'CREATE', create_revision: 0 }],
      success: [this.#put(HEAD, canonical(newStreamHead(this.#options.runtime.uuid())))],
    });
    return this.peek();
  }

  async swap(expected: StreamHead, next: StreamHead, { batches, extents }: Group): Promise<boolean> {
    const success = [this.#put(HEAD, canonical(next))];
    for (const extent of extents) success.push(this.#put(`meta/extent/${extent.partition}`, extent));
    for (const batch of batches) {
      const { partition, lastLsn } = batch;
      success.push(
        this.#put(keyOf('batch', partition, lastLsn), await this.#stage(batch, next.claim)),
        this.#put(`meta/last/${partition}`, lastLsn),
      );
    }
    const compare = [{ key: this.#key(HEAD), target: 'VALUE', value: encode(canonical(expected)) }];
    return (await this.#call<{ succeeded?: boolean }>('txn', { compare, success })).succeeded === true;
  }

  /** Chunks carry the claim in their keys, so a stale leader overwrites none that a batch refers to. */
  async #stage({ partition, firstLsn, lastLsn, data }: Batch, claim: string): Promise<StoredBatch> {
    const chunks: string[] = [];
    if (data.length <= INLINE_BYTES_MAX)
      return { firstLsn, lastLsn, inline: data.toString('base64'), chunks };
    for (let start = 0; start < data.length; start += CHUNK_BYTES) {
      const name = `${keyOf('chunk', partition, lastLsn)}/${claim}/${chunks.length}`;
      await this.#call('put', {
        key: this.#key(name),
        value: data.toString('base64', start, start + CHUNK_BYTES),
      });
      chunks.push(name);
    }
    return { firstLsn, lastLsn, inline: '', chunks };
  }

  async snapshot(): Promise<StreamSnapshot> {
    const meta = await this.#range(this.#between('meta/', 'meta0'));
    const head = meta.get(HEAD);
    if (head === undefined) throw new LogEngineError(`etcd has no stream ${this.#options.stream}`);
    const extents = [...meta]
      .filter(([key]) => key.startsWith('meta/extent/'))
      .map(([, value]) => parse<Extent>(value))
      .map((extent) => ({ ...extent, lastLsn: Number(meta.get(`meta/last/${extent.partition}`) ?? 0) }));
    return { head: parse(head), extents };
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const keys = this.#between(keyOf('batch', partition, fromLsn), `batch/${partition}/:`);
    const batches: Batch[] = [];
    let bytes = 0;
    for (const value of (await this.#range({ ...keys, limit: READ_KEYS_MAX })).values()) {
      const { firstLsn, lastLsn, inline, chunks } = parse<StoredBatch>(value);
      const parts: Buffer[] = [Buffer.from(inline, 'base64')];
      for (const name of chunks) parts.push(...(await this.#range({ key: this.#key(name) })).values());
      const data = Buffer.concat(parts);
      batches.push({ partition, firstLsn, lastLsn, data });
      bytes += data.length;
      if (bytes >= bytesMax) break;
    }
    return batches;
  }

  async purge(): Promise<void> {
    for (const { partition, head } of (await this.snapshot()).extents) {
      for (const kind of ['batch', 'chunk'])
        await this.#call(
          'deleterange',
          this.#between(keyOf(kind, partition, 0), keyOf(kind, partition, head)),
        );
    }
  }

  async health(): Promise<EngineHealth> {
    const versions = await Promise.all(this.#members.map((member) => member.version().catch(() => [])));
    return etcdHealth({
      url: this.#url,
      versions: versions.flat(),
      hasLongHistory: await this.#hasLongHistory(),
    });
  }

  /** etcd does not expose its settings, so only a long history reveals that auto-compaction is off. */
  async #hasLongHistory(): Promise<boolean> {
    const key = this.#key(HEAD);
    const { header } = await this.#call<{ header: { revision: string } }>('range', { key });
    const revision = Number(header.revision) - ETCD_REVISIONS_MAX;
    if (revision < 1) return false;
    try {
      await this.#call('range', { key, revision });
      return true;
    } catch (error) {
      if ((error as Error).message.includes('has been compacted')) return false;
      throw error;
    }
  }

  close(): void {
    for (const member of this.#members) member.close();
  }

  async #range(request: object): Promise<Map<string, Buffer>> {
    const { kvs = [] } = await this.#call<{ kvs?: { key: string; value: string }[] }>('range', request);
    return new Map(
      kvs.map(({ key, value }) => [atob(key).slice(this.#prefix.length), Buffer.from(value, 'base64')]),
    );
  }

  /** Moves on to the next member after a failure. A write is sent again only if it never arrived. */
  async #call<Result>(method: string, request: object, attempt = 1): Promise<Result> {
    const index = this.#current;
    const member = this.#members[index] as EtcdMember;
    try {
      return (await member.post(`/v3/kv/${method}`, request)) as Result;
    } catch (error) {
      this.#current = (index + 1) % this.#members.length;
      const { code } = error as NodeJS.ErrnoException;
      if ((method === 'range' || code === 'ECONNREFUSED') && attempt < this.#members.length)
        return this.#call(method, request, attempt + 1);
      throw member.errorOf(error);
    }
  }

  #put(name: string, value: unknown): object {
    return { request_put: { key: this.#key(name), value: encode(value) } };
  }

  #between(from: string, to: string): object {
    return { key: this.#key(from), range_end: this.#key(to) };
  }

  #key(name: string): string {
    return btoa(this.#prefix + name);
  }
}

function keyOf(kind: string, partition: PartitionNumber, lsn: Lsn): string {
  return `${kind}/${partition}/${String(lsn).padStart(16, '0')}`;
}

/** etcd compares bytes, so the order of the fields matters. */
function canonical({ identity, term, seq, claim, owner }: StreamHead): StreamHead {
  return { identity, term, seq, claim, owner };
}

function encode(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('base64');
}

function parse<T>(value: Buffer): T {
  return JSON.parse(value.toString());
}
