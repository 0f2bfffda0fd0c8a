/** Writes the rows of a file to a container, and accounts for each. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { splitPath } from '../../resource/index.ts';
import type { ItemRow } from '../files/item-ids.ts';
import { KeyCheck, type KeyRules, rowIdentity, SeenItems } from '../files/row-keys.ts';
import type { BadRow } from '../files/text-file.ts';
import type { ApiContainer } from './api-container.ts';
import { BulkWriter, identityOf, problemOf, type Write, type WriteResult } from './bulk-writer.ts';
import { keyReader, readPartitionKey } from './partition-keys.ts';
import type { SqlClient } from './sql-client.ts';

export interface LoadOptions extends Pick<KeyRules, 'repeats'> {
  readonly client: SqlClient;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  /** Unless the container is for NoSQL. */
  readonly through?: ApiContainer | undefined;
  /** Leave an existing item as it is, instead of replacing it. */
  readonly keepExisting: boolean;
  /** The items of earlier files, to detect duplicates across files. */
  readonly seen?: SeenItems;
  readonly onBadRow: (row: BadRow) => void;
  readonly note: (message: string) => void;
  readonly onProgress?: () => void;
}

interface RowWrite extends Write {
  readonly line: number;
}

/** Rows are handed to the writer in groups. It sorts a group by range, so larger ones fill more requests. */
const GROUP_ROWS = 500;
const GROUP_BYTES = 2 << 20;
/** With fewer, the server waits for rows whenever its disk holds up a request. */
const GROUPS_IN_FLIGHT = 4;

const SPELLED_TWICE =
  'another row has its key in another spelling, and only one of them is stored; see --last-wins';

export class RowLoader {
  /** `replaced` is a part of `imported`. */
  readonly counts = { imported: 0, replaced: 0, kept: 0, failed: 0 };
  readonly #options: LoadOptions;
  /** The keys as the server has stored them. Only it knows that `1` and `01`, say, name one row. */
  readonly #storedKeys = new SeenItems();

  constructor(options: LoadOptions) {
    this.#options = options;
  }

  /** Reads rows only as fast as the server takes them. `placeOf` names a line in messages. */
  async load(rows: Iterable<ItemRow | BadRow>, placeOf: (line: number) => string): Promise<void> {
    const { client, link, through, keepExisting } = this.#options;
    const definition = await readPartitionKey(client, link);
    const keyOf = through ? () => [] : keyReader(definition);
    const keyFields = (await through?.describe())?.keyFields;
    const paths = definition.paths.map(splitPath);
    const keys = new KeyCheck({ ...this.#options, api: through?.api, paths, keyFields, placeOf });
    const writer = new BulkWriter<RowWrite>({
      client,
      link,
      definition,
      through: through && { container: through },
      operationType: keepExisting ? 'Create' : 'Upsert',
      onResult: ({ line }, result) => this.#count(line, result),
    });
    let group: RowWrite[] = [];
    let groupBytes = 0;
    const writing: Promise<void>[] = [];
    const flush = async () => {
      const written = writer.write(group);
      // Avoids an unhandled rejection. The failure surfaces when `written` is awaited.
      written.catch(() => undefined);
      group = [];
      groupBytes = 0;
      // The request leaves only in a later turn of the event loop.
      await (writing.push(written) < GROUPS_IN_FLIGHT ? nextTurn() : writing.shift());
    };
    try {
      for (const row of rows) {
        if ('problem' in row) {
          this.#fail(row);
          continue;
        }
        const key = keyOf(row.item);
        const identity = keyFields ? rowIdentity(keyFields, row) : identityOf(definition, key, row.item.id);
        const refused = keys.check(row, identity);
        if (refused !== undefined) {
          this.#fail(refused);
          continue;
        }
        const write = { line: row.line, key, identity, body: Buffer.from(row.text) };
        groupBytes += write.body.length;
        if (group.push(write) === GROUP_ROWS || groupBytes > GROUP_BYTES) await flush();
      }
    } finally {
      // The rows before an unreadable part of the file are still written.
      await flush();
      await Promise.all(writing);
    }
    keys.finish();
  }

  #count(line: number, result: WriteResult): void {
    const { statusCode, message = '', key } = result;
    const isRepeat = key !== undefined && this.#options.repeats === undefined && this.#storedKeys.add(key);
    if (statusCode === 200 && !isRepeat) this.counts.replaced++;
    if (isRepeat) this.#fail({ line, problem: SPELLED_TWICE });
    else if (statusCode < 300) this.counts.imported++;
    else if (statusCode === 409 && this.#options.keepExisting && !/unique/i.test(message)) this.counts.kept++;
    else this.#fail({ line, problem: problemOf(result) });
    this.#options.onProgress?.();
  }

  #fail(row: BadRow): void {
    this.counts.failed++;
    this.#options.onBadRow(row);
  }
}
