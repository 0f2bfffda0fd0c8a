/**
 * Writes items to one container in bulk: as the official NoSQL clients do, each request to one range, or else
 * through the container's own API.
 */

import pLimit, { type LimitFunction } from 'p-limit';
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  effectivePartitionKey,
  type PartitionKey,
  type PartitionKeyDefinition,
} from '../../resource/index.ts';
import { printable } from '../terminal.ts';
import type { ApiContainer } from './api-container.ts';
import { type KeyRange, keyText, readRanges } from './partition-keys.ts';
import {
  backOff,
  describeRefusal,
  isTransient,
  isWrongRegion,
  RANGE_HEADER,
  Refusal,
  type SqlClient,
  type SqlResponse,
} from './sql-client.ts';

export interface Write {
  readonly key: PartitionKey;
  /** The item's id and partition key; see `identityOf`. */
  readonly identity: string;
  /** The item's JSON; empty for a delete. */
  readonly body: Buffer;
}

export interface WriteResult {
  readonly statusCode: number;
  readonly subStatusCode?: number;
  readonly message?: string;
  readonly retryAfterMilliseconds?: number;
  /** Of a row that has gone through its container's own API; see `RowOutcome`. */
  readonly key?: string;
}

export interface WriterOptions<T extends Write> {
  readonly client: SqlClient;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  readonly definition: PartitionKeyDefinition;
  readonly operationType: 'Create' | 'Upsert' | 'Delete';
  /** Takes the writes in place of the NoSQL API, with these further fields in each request. */
  readonly through?:
    | { readonly container: Pick<ApiContainer, 'send'> & { readonly api: string }; readonly fields?: object }
    | undefined;
  /** Called once for each write, with the result of its last attempt. */
  readonly onResult: (write: T, result: WriteResult) => void;
}

const BATCH_OPERATIONS = 100;
/** The most bytes in a batch. A larger item is sent alone: one of 2 MB would not fit a bulk request. */
const BATCH_BYTES = 1 << 19;
const BATCHES_IN_FLIGHT = 8;
const API_BATCH_ROWS = 500;
/** A row travels as a JSON string, which at most doubles its size. */
const API_BATCH_BYTES = 1 << 20;
/** The server closes the connection on a larger request. */
const REQUEST_BYTES_MAX = 4 << 20;
const ALL_KEYS: KeyRange = { id: '', minInclusive: '', maxExclusive: 'FF' };
/** After a 429, the next request has twice as many operations as were accepted, and at least this many. */
const THROTTLED_OPERATIONS_MIN = 10;
const WRITE_HEADERS = { 'content-type': 'application/json', prefer: 'return=minimal' };
const BULK_HEADERS = {
  ...WRITE_HEADERS,
  'x-ms-cosmos-is-batch-request': 'True',
  'x-ms-cosmos-batch-atomic': 'False',
  'x-ms-cosmos-batch-continue-on-error': 'True',
};

/** The JSON properties of a bulk operation that name its item. Two are equal only for the same item. */
export function identityOf(definition: PartitionKeyDefinition, key: PartitionKey, id: unknown): string {
  return `"partitionKey":${JSON.stringify(keyText(definition, key))},"id":${JSON.stringify(id ?? null)}`;
}

export class BulkWriter<T extends Write> {
  readonly #options: WriterOptions<T>;
  readonly #limiter: LimitFunction;
  /** A large row takes many times its size of the server's memory. */
  readonly #largeRows = pLimit(1);
  readonly #batchSize: number;
  readonly #inFlight = new Set<{ readonly identities: ReadonlySet<string>; readonly done: Promise<void> }>();
  #ranges: Promise<KeyRange[]> | undefined;

  constructor(options: WriterOptions<T>) {
    this.#options = options;
    // An edge needs its vertices, which earlier rows may bring.
    this.#limiter = pLimit(options.through?.container.api === 'gremlin' ? 1 : BATCHES_IN_FLIGHT);
    this.#batchSize = options.through ? API_BATCH_ROWS : BATCH_OPERATIONS;
  }

  /**
   * Resolves when each write has its result. Calls may overlap: writes of one item keep their order.
   * @throws CommandError when the server rejects whole requests, not single items, or stays unavailable.
   */
  async write(writes: readonly T[]): Promise<void> {
    const identities = new Set(writes.map(({ identity }) => identity));
    const earlier = [...this.#inFlight].filter((other) =>
      writes.some(({ identity }) => other.identities.has(identity)),
    );
    const run = async () => {
      await Promise.all(earlier.map(({ done }) => done));
      const batches = this.#cut(writes, await this.#currentRanges());
      const send = (batch: readonly T[]) => this.#limiter(() => this.#writeBatch(batch));
      if (identities.size === writes.length) await Promise.all(batches.map(send));
      else for (const batch of batches) await send(batch);
    };
    const group = { identities, done: run() };
    this.#inFlight.add(group);
    await group.done.finally(() => this.#inFlight.delete(group));
  }

  #currentRanges(): Promise<KeyRange[]> {
    const { client, link, through } = this.#options;
    this.#ranges ??= through ? Promise.resolve([ALL_KEYS]) : readRanges(client, link);
    return this.#ranges;
  }

  #rangeOf({ key }: T, ranges: readonly KeyRange[]): KeyRange {
    const position = ranges.length === 1 ? '' : positionOf(this.#options.definition, key);
    const range = ranges.findLast(({ minInclusive }) => minInclusive <= position);
    assert(range !== undefined, 'the ranges of a container cover all keys');
    return range;
  }

  /** Groups the writes by range into as few batches as the limits allow, and keeps their order. */
  #cut(writes: readonly T[], ranges: readonly KeyRange[]): T[][] {
    const batches: T[][] = [];
    const open = new Map<KeyRange, { readonly writes: T[]; bytes: number }>();
    for (const write of writes) {
      const range = this.#rangeOf(write, ranges);
      const bytes = write.body.length + write.identity.length;
      let batch = open.get(range);
      if (
        batch === undefined ||
        batch.writes.length === this.#batchSize ||
        batch.bytes + bytes > (this.#options.through ? API_BATCH_BYTES : BATCH_BYTES)
      ) {
        batch = { writes: [], bytes: 0 };
        open.set(range, batch);
        batches.push(batch.writes);
      }
      batch.writes.push(write);
      batch.bytes += bytes;
    }
    return batches;
  }

  /** Sends a batch and retries its transient failures. It fits one request, unless its range has split. */
  async #writeBatch(batch: readonly T[]): Promise<void> {
    const { client, onResult } = this.#options;
    let countMax = this.#batchSize;
    let failures = 0;
    let sinceMs = 0;
    for (let left = batch; left.length > 0;) {
      const known = this.#currentRanges();
      const ranges = await known;
      const range = this.#rangeOf(left[0] as T, ranges);
      const sent = left.filter((write) => this.#rangeOf(write, ranges) === range).slice(0, countMax);
      const results = await this.#send(sent, range);
      assert(results.length === sent.length, 'a bulk response has a result for each operation');
      const repeated = new Set<string>();
      const settled = new Set<T>();
      for (const [at, write] of sent.entries()) {
        const result = results[at] as WriteResult;
        if (result.statusCode === 429 || isOutage(result)) repeated.add(write.identity);
        if (repeated.has(write.identity)) continue;
        settled.add(write);
        onResult(write, result);
      }
      left = left.filter((write) => !settled.has(write));
      countMax = Math.max(THROTTLED_OPERATIONS_MIN, 2 * (repeated.size === 0 ? countMax : settled.size));
      const outage = results.find(isOutage);
      if (outage === undefined || settled.size > 0) failures = 0;
      if (outage !== undefined) {
        if (failures++ === 0) sinceMs = performance.now();
        if (!client.mayRetry(failures, sinceMs)) throw new Refusal(outage.statusCode, problemOf(outage));
        if (outage.statusCode === 403) await client.findWriteRegion();
        if (results.some(({ statusCode }) => statusCode === 410) && this.#ranges === known)
          this.#ranges = undefined;
      }
      if (repeated.size > 0)
        await backOff(failures, Math.max(...results.map((one) => one.retryAfterMilliseconds ?? 0)));
    }
  }

  async #send(batch: readonly T[], range: KeyRange): Promise<WriteResult[]> {
    const { client, link, operationType, through } = this.#options;
    if (through) {
      const send = () => sendThrough(through, batch, operationType === 'Create');
      return batch.some(({ body }) => body.length > REQUEST_BYTES_MAX) ? this.#largeRows(send) : send();
    }
    if (batch.every(({ body }) => body.length <= BATCH_BYTES)) {
      const headers = { ...BULK_HEADERS, [RANGE_HEADER]: range.id };
      const body = bulkBody(batch, operationType);
      const response = await client.send({ method: 'POST', path: `${link}/docs`, headers, body });
      if (response.status < 300) return JSON.parse(response.text);
      if (response.status === 410) return batch.map(() => resultOf(response));
      if ((response.status !== 400 && response.status !== 413) || operationType === 'Delete')
        throw new Refusal(response.status, describeRefusal(response));
    }
    // One item may make the server refuse the whole request.
    const results: WriteResult[] = [];
    for (const write of batch) results.push(await this.#sendAlone(write));
    return results;
  }

  async #sendAlone({ key, body }: T): Promise<WriteResult> {
    const { client, link, definition, operationType } = this.#options;
    const keyHeader = printable(keyText(definition, key), /[^ -~]/g);
    if (body.length > REQUEST_BYTES_MAX) return { statusCode: 413, message: 'it is larger than 2 MB' };
    if (keyHeader.length > 1 << 16) return { statusCode: 400, message: 'its partition key is too long' };
    const headers = {
      ...WRITE_HEADERS,
      'x-ms-documentdb-partitionkey': keyHeader,
      ...(operationType === 'Upsert' && { 'x-ms-documentdb-is-upsert': 'True' }),
    };
    const response = await client.send({ method: 'POST', path: `${link}/docs`, headers, body });
    if (response.status >= 400 && ![400, 409, 413].includes(response.status))
      throw new Refusal(response.status, describeRefusal(response));
    return resultOf(response);
  }
}

async function sendThrough(
  { container, fields }: NonNullable<WriterOptions<Write>['through']>,
  batch: readonly Write[],
  keepExisting: boolean,
): Promise<WriteResult[]> {
  const request = { ...fields, keepExisting, rows: batch.map(({ body }) => body.toString()) };
  const response = await container.send('write', request);
  if (response.status === 413 && batch.length === 1) return [resultOf(response)];
  if (response.status !== 200) throw new Refusal(response.status, describeRefusal(response));
  return JSON.parse(response.text).rows;
}

/** Why a write failed. */
export function problemOf({ statusCode, message }: WriteResult): string {
  return message ?? `the server answered ${statusCode}`;
}

function isOutage({ statusCode, subStatusCode }: WriteResult): boolean {
  return isTransient(statusCode, subStatusCode) || isWrongRegion(statusCode, subStatusCode);
}

function resultOf(response: Pick<SqlResponse, 'status' | 'text'>): WriteResult {
  return {
    statusCode: response.status,
    ...(response.status >= 400 && { message: describeRefusal(response) }),
  };
}

function positionOf(definition: PartitionKeyDefinition, key: PartitionKey): string {
  try {
    return effectivePartitionKey(definition, key);
  } catch (error) {
    // A key that cannot be hashed may go to any range: the server rejects it and says why.
    if (error instanceof DatabaseError) return '';
    throw error;
  }
}

function bulkBody(batch: readonly Write[], operationType: string): Buffer {
  const bodyName = operationType === 'Delete' ? '' : ',"resourceBody":';
  const heads = batch.map(
    ({ identity }, at) =>
      `${at === 0 ? '[' : '},'}{"operationType":"${operationType}",${identity}${bodyName}`,
  );
  const length = batch.reduce((sum, { body }) => sum + body.length, Buffer.byteLength(heads.join('')) + 2);
  const bytes = Buffer.allocUnsafe(length);
  let end = 0;
  for (const [at, { body }] of batch.entries()) {
    end += bytes.write(heads[at] as string, end);
    bytes.set(body, end);
    end += body.length;
  }
  end += bytes.write('}]', end);
  assert(end === length, 'a bulk request fills its buffer');
  return bytes;
}
