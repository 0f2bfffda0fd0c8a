import type { Json, JsonObject } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import type { BadRow, ItemRow } from './item-rows.ts';
import { backOff, describeRefusal, isRetryable, type SqlClient } from './sql-client.ts';

export interface LoadOptions {
  readonly client: SqlClient;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  /** Leave an existing item as it is, instead of replacing it. */
  readonly keepExisting: boolean;
  readonly onBadRow: (row: BadRow) => void;
  readonly note: (message: string) => void;
  readonly onProgress?: () => void;
}

interface Operation {
  readonly line: number;
  /** The item's partition key and id. */
  readonly identity: string;
  readonly json: string;
}

interface OperationResult {
  readonly statusCode: number;
  readonly message?: string;
  readonly retryAfterMilliseconds?: number;
}

const BATCH_OPERATIONS = 100;
const BATCH_CHARACTERS = 1 << 19;
const BATCHES_IN_FLIGHT = 4;
const BULK_HEADERS = {
  'content-type': 'application/json',
  'x-ms-cosmos-is-batch-request': 'True',
  'x-ms-cosmos-batch-continue-on-error': 'True',
  prefer: 'return=minimal',
};

/** Writes rows to a container in bulk requests. It reads rows only as fast as the server takes them. */
export class BulkLoader {
  /** `replaced` is a part of `imported`. */
  readonly counts = { imported: 0, replaced: 0, kept: 0, failed: 0 };
  readonly #options: LoadOptions;
  readonly #inFlight: { readonly identities: Set<string>; readonly done: Promise<void> }[] = [];
  #batch: Operation[] = [];
  #batchCharacters = 0;
  #hasNotedMissingKey = false;

  constructor(options: LoadOptions) {
    this.#options = options;
  }

  async load(rows: Iterable<ItemRow | BadRow>): Promise<void> {
    const { client, link } = this.#options;
    const container = JSON.parse((await client.demand({ method: 'GET', path: link })).text);
    const paths: readonly string[] = container.partitionKey?.paths ?? [];
    try {
      for (const row of rows) {
        if ('problem' in row) {
          this.#fail(row);
          continue;
        }
        const isFull =
          this.#batch.length === BATCH_OPERATIONS ||
          this.#batchCharacters + row.text.length > BATCH_CHARACTERS;
        if (isFull) await this.#flush();
        this.#batch.push(this.#operationOf(row, paths));
        this.#batchCharacters += row.text.length;
      }
    } finally {
      // The rows before an unreadable part of the file are still written.
      await this.#flush();
      await Promise.all(this.#inFlight.map(({ done }) => done));
    }
  }

  #operationOf({ line, item, text }: ItemRow, paths: readonly string[]): Operation {
    const values = paths.map((path) => valueAt(item, path));
    if (values.includes(undefined) && !this.#hasNotedMissingKey) {
      this.#hasNotedMissingKey = true;
      this.#options.note(`rows lack the partition key ${paths.join(', ')}, the first in line ${line}`);
    }
    const key = JSON.stringify(values.map((value) => (value === undefined ? {} : value)));
    const operationType = this.#options.keepExisting ? 'Create' : 'Upsert';
    const head = JSON.stringify({ operationType, partitionKey: key, id: item.id });
    return { line, identity: head, json: `${head.slice(0, -1)},"resourceBody":${text}}` };
  }

  async #flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchCharacters = 0;
    // Two rows of one item are written in the order of the file.
    const overlaps = () =>
      this.#inFlight.some(({ identities }) => batch.some(({ identity }) => identities.has(identity)));
    while (this.#inFlight.length >= BATCHES_IN_FLIGHT || overlaps()) await this.#inFlight.shift()?.done;
    const done = this.#write(batch);
    // The failure surfaces when the batch is awaited.
    done.catch(() => undefined);
    this.#inFlight.push({ identities: new Set(batch.map(({ identity }) => identity)), done });
  }

  async #write(batch: readonly Operation[]): Promise<void> {
    for (let left = batch, attempt = 1; left.length > 0; attempt++) {
      const results = await this.#send(left);
      const repeated = new Set<string>();
      left = left.filter(({ identity, line }, at) => {
        const result = results[at] as OperationResult;
        if (isRetryable(result.statusCode, attempt)) repeated.add(identity);
        if (!repeated.has(identity)) this.#count(line, result);
        return repeated.has(identity);
      });
      this.#options.onProgress?.();
      if (left.length > 0)
        await backOff(attempt, Math.max(...results.map((one) => one.retryAfterMilliseconds ?? 0)));
    }
  }

  async #send(batch: readonly Operation[]): Promise<OperationResult[]> {
    const { client, link } = this.#options;
    const body = `[${batch.map(({ json }) => json).join(',')}]`;
    // The server closes the connection on a request of this size.
    if (Buffer.byteLength(body) > 4 << 20) return [{ statusCode: 413, message: 'it is larger than 2 MB' }];
    const response = await client.send({ method: 'POST', path: `${link}/docs`, headers: BULK_HEADERS, body });
    if (response.status < 300) return JSON.parse(response.text);
    if (response.status !== 400 && response.status !== 413) throw new CommandError(describeRefusal(response));
    if (batch.length === 1) return [{ statusCode: response.status, message: describeRefusal(response) }];
    // One row made the server refuse the whole request: send each alone.
    const results: OperationResult[] = [];
    for (const operation of batch) results.push(...(await this.#send([operation])));
    return results;
  }

  #count(line: number, { statusCode, message = `status ${statusCode}` }: OperationResult): void {
    if (statusCode === 200) this.counts.replaced++;
    if (statusCode < 300) this.counts.imported++;
    else if (statusCode === 409 && this.#options.keepExisting && !/unique/i.test(message)) this.counts.kept++;
    else this.#fail({ line, problem: message });
  }

  #fail(row: BadRow): void {
    this.counts.failed++;
    this.#options.onBadRow(row);
  }
}

/** The definition of a partition key from its comma-separated paths. The leading slash is optional. */
export function partitionKeyOf(text: string): { paths: string[]; kind: string; version: number } {
  const paths = text.split(',').map((path) => path.trim().replace(/^\/?/, '/'));
  return { paths, kind: paths.length > 1 ? 'MultiHash' : 'Hash', version: 2 };
}

function valueAt(item: JsonObject, path: string): Json | undefined {
  let value: Json | undefined = item;
  for (const [, , quoted, plain = ''] of path.matchAll(/\/(?:(["'])(.*?)\1|([^/]+))/g)) {
    const name = quoted ?? plain;
    const parent: JsonObject = typeof value === 'object' ? Object(value) : {};
    value = Object.hasOwn(parent, name) ? parent[name] : undefined;
  }
  return value;
}
