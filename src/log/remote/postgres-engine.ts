/**
 * Stores one log (a *stream*) in PostgreSQL. A commit is one statement: it replaces the stream's *stream
 * head* row if that is still the expected one (`swap`), and inserts a row for each partition's *batch* of
 * entries. It also returns the server's replication settings, so that a commit without a majority is never
 * acknowledged. A *partition extent* records where a partition's log begins after a trim. A very large batch
 * is stored in *slices* (postgres-slices.ts).
 */
import { assert } from '../../base/index.ts';
import type { BlobStore } from '../blob-store.ts';
import type { Batch, Lsn, PartitionNumber } from '../log.ts';
import type { ObjectRows } from '../objects/object-rows.ts';
import { type EngineHealth, type PostgresFigures, postgresHealth } from './engine-health.ts';
import type { EngineOptions } from './engine-options.ts';
import {
  type Group,
  type LogEngine,
  LogEngineError,
  type StreamHead,
  type StreamSnapshot,
} from './log-engine.ts';
import { createPostgresBlobs } from './postgres-blobs.ts';
import { type DurabilitySettings, durabilityProblem } from './postgres-durability.ts';
import { createPostgresObjectRows } from './postgres-objects.ts';
import { PostgresPrimary, type Statement } from './postgres-primary.ts';
import { PostgresPurger } from './postgres-purger.ts';
import { seqsOf, slice, slicePartitionOf } from './postgres-slices.ts';
import * as sql from './postgres-statements.ts';

const READ_ROWS_MAX = 1024;
const ROW_BYTES_GUESS = 512;

/** A stream in a PostgreSQL cluster with synchronous replication. Promotion is left to Patroni. */
export class PostgresEngine implements LogEngine {
  readonly #options: EngineOptions;
  readonly #hostCount: number;
  readonly #primary: PostgresPrimary;
  readonly #purger: PostgresPurger;
  /** The stream's row; 0 until the first `peek`. */
  #id = 0;

  constructor(urls: readonly URL[], options: EngineOptions) {
    this.#options = options;
    this.#hostCount = urls.length;
    this.#primary = new PostgresPrimary(urls);
    this.#purger = new PostgresPurger(this.#primary);
  }

  async peek(): Promise<StreamHead> {
    if (this.#id === 0) await this.#create();
    const row = await this.#checked<{ id: number; head: StreamHead }>(sql.PEEK, [this.#options.stream]);
    if (row === undefined) throw this.#missing();
    this.#id = row.id;
    return row.head;
  }

  async #create(): Promise<void> {
    const { stream, runtime } = this.#options;
    const readSchema = () =>
      this.#checked<{ found: boolean; identified: boolean | null }>(sql.HAS_SCHEMA, []);
    const schema = await readSchema();
    // For a table of cluster version 2 or earlier. If it is busy, the next start tries again.
    if (schema?.identified === false)
      await this.#primary.query('bulk', sql.IDENTIFY_BLOBS).catch(() => undefined);
    if (!schema?.found) {
      await this.#primary.query('commit', sql.CREATE_SCHEMA).catch(async (error: unknown) => {
        // Another node may have been faster.
        if (!(await readSchema())?.found) throw error;
      });
    }
    await this.#primary.query('commit', sql.CREATE_STREAM, [stream, runtime.uuid()]);
  }

  async swap(expected: StreamHead, next: StreamHead, group: Group): Promise<boolean> {
    const heads = [this.#id, expected.seq, expected.claim, next.term, next.seq, next.claim, next.owner];
    const [statement, ...values] = swapOf(group);
    return (await this.#checked(statement, [...heads, ...values])) !== undefined;
  }

  async snapshot(): Promise<StreamSnapshot> {
    const [row] = await this.#primary.query<StreamSnapshot>('bulk', sql.SNAPSHOT, [this.#id]);
    if (row === undefined) throw this.#missing();
    return row;
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const rows = Math.min(READ_ROWS_MAX, 1 + Math.floor(bytesMax / ROW_BYTES_GUESS));
    const values = [this.#id, partition, fromLsn, rows, bytesMax];
    const batches: Batch[] = [];
    let bytes = 0;
    type Row = { firstLsn: Lsn; lastLsn: Lsn; base64: string };
    for (const { firstLsn, lastLsn, base64 } of await this.#primary.query<Row>('bulk', sql.READ, values)) {
      if (bytes > bytesMax) break;
      const row = { partition, firstLsn, lastLsn, data: Buffer.from(base64, 'base64') };
      const seqs = seqsOf(row);
      const batch = seqs === undefined ? row : await this.#joined(row, seqs);
      batches.push(batch);
      bytes += batch.data.length;
    }
    return batches;
  }

  readonly slice = slice;

  async #joined(reference: Batch, [first, last]: readonly [number, number]): Promise<Batch> {
    const parts: Buffer[] = [];
    while (first + parts.length <= last) {
      const values = [this.#id, slicePartitionOf(reference), first + parts.length, last];
      const rows = await this.#primary.query<{ data: Buffer }>('bulk', sql.READ_SLICES, values);
      if (rows.length === 0) throw new LogEngineError('a batch was trimmed while it was read');
      parts.push(...rows.map(({ data }) => data));
    }
    return { ...reference, data: Buffer.concat(parts) };
  }

  purge(): Promise<void> {
    return this.#purger.purge(this.#id);
  }

  blobs(claim: string): BlobStore {
    return createPostgresBlobs(this.#primary, () => this.#id, claim);
  }

  objectRows(claim: string): ObjectRows {
    return createPostgresObjectRows(this.#primary, () => this.#id, claim);
  }

  async health(): Promise<EngineHealth> {
    // A read needs no standby, and the commit lane is the one that follows a failover.
    const [figures] = await this.#primary.query<PostgresFigures>('commit', sql.HEALTH);
    assert(figures !== undefined, 'a select without a table gives one row');
    return postgresHealth(figures, this.#options.durability ?? 'majority', this.#hostCount);
  }

  close(): void {
    this.#primary.close();
  }

  /** Runs a statement that also returns the server's durability settings, and rejects if they are unsafe. */
  async #checked<Row>(statement: Statement, values: unknown[]): Promise<Row | undefined> {
    const [row] = await this.#primary.query<Row & DurabilitySettings>('commit', statement, values);
    const problem = row && durabilityProblem(row, this.#options.durability ?? 'majority', this.#hostCount);
    if (problem === undefined) return row;
    throw new LogEngineError(`refusing to write without majority commit in PostgreSQL: ${problem}`);
  }

  #missing(): LogEngineError {
    return new LogEngineError(`PostgreSQL has no stream ${this.#options.stream}`);
  }
}

function swapOf({ batches, extents }: Group): [Statement, ...unknown[]] {
  const [only] = batches;
  if (only !== undefined && batches.length === 1 && extents.length === 0)
    return [sql.SWAP_ONE, only.partition, only.firstLsn, only.lastLsn, only.data];
  let end = 0;
  const slices = batches.map(({ partition, firstLsn, lastLsn, data }) => {
    const start = end;
    end += data.length;
    return { part: partition, first: firstLsn, last: lastLsn, start, size: data.length };
  });
  const bytes = Buffer.concat(batches.map(({ data }) => data));
  return [sql.SWAP, bytes, JSON.stringify(slices), JSON.stringify(extents)];
}
