/** Writes the rows of a file to a container, and accounts for each. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { hashText, type JsonObject, stringifyJson } from '../../base/index.ts';
import type { ItemRow } from '../files/item-ids.ts';
import type { BadRow } from '../files/text-file.ts';
import type { ApiContainer } from './api-container.ts';
import { BulkWriter, identityOf, problemOf, type Write, type WriteResult } from './bulk-writer.ts';
import { counted } from './output.ts';
import { keyReader, readPartitionKey } from './partition-keys.ts';
import type { SqlClient } from './sql-client.ts';

export interface LoadOptions {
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
const REPEATS_SHOWN = 10;
/** 32 MB of hashes, which take three million items. */
const SEEN_SLOTS_MAX = 1 << 22;

/** A set of items, as 53-bit hashes: a `Set` of a million identities would double an import's memory. */
export class SeenItems {
  #slots = new Float64Array(1 << 10);
  #count = 0;

  /** Adds an item, and returns whether it was already there. A full set ignores new items. */
  add(identity: string): boolean {
    const hash = (hashText(identity, 1) >>> 11) * 2 ** 32 + (hashText(identity) >>> 0) || 1;
    const at = this.#slotOf(hash);
    if (this.#slots[at] === hash) return true;
    if (this.#count >= SEEN_SLOTS_MAX * 0.75) return false;
    this.#slots[at] = hash;
    if (++this.#count * 2 > this.#slots.length && this.#slots.length < SEEN_SLOTS_MAX) {
      const old = this.#slots;
      this.#slots = new Float64Array(old.length * 2);
      for (const one of old) if (one !== 0) this.#slots[this.#slotOf(one)] = one;
    }
    return false;
  }

  #slotOf(hash: number): number {
    const mask = this.#slots.length - 1;
    let at = hash & mask;
    while (this.#slots[at] !== 0 && this.#slots[at] !== hash) at = (at + 1) & mask;
    return at;
  }
}

/** A row that has none of the key's fields, as in a stored form, is told from others by its text. */
export function rowIdentity(
  keyFields: readonly string[],
  { item, text }: { item: JsonObject; text: string },
): string {
  const values = keyFields.map((name) => item[name] ?? Object(item.properties)[name] ?? null);
  return values.every((value) => value === null) ? text : stringifyJson(values);
}

export class RowLoader {
  /** `replaced` is a part of `imported`. */
  readonly counts = { imported: 0, replaced: 0, kept: 0, failed: 0 };
  readonly #options: LoadOptions;
  readonly #seen: SeenItems;
  #repeatCount = 0;
  #hasNotedMissingKey = false;

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#seen = options.seen ?? new SeenItems();
  }

  /** Reads rows only as fast as the server takes them. `placeOf` names a line in messages. */
  async load(rows: Iterable<ItemRow | BadRow>, placeOf: (line: number) => string): Promise<void> {
    const { client, link, through, keepExisting, note } = this.#options;
    const definition = await readPartitionKey(client, link);
    const keyOf = through ? () => [] : keyReader(definition);
    const keyFields = (await through?.describe())?.keyFields;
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
        const write = { line: row.line, key, identity, body: Buffer.from(row.text) };
        this.#noteDoubts(write, definition.paths, placeOf);
        groupBytes += write.body.length;
        if (group.push(write) === GROUP_ROWS || groupBytes > GROUP_BYTES) await flush();
      }
    } finally {
      // The rows before an unreadable part of the file are still written.
      await flush();
      await Promise.all(writing);
    }
    if (this.#repeatCount > REPEATS_SHOWN)
      note(`in all, ${counted(this.#repeatCount, 'row')} have the id and partition key of an earlier row`);
  }

  #noteDoubts(
    { line, key, identity }: RowWrite,
    paths: readonly string[],
    placeOf: (line: number) => string,
  ): void {
    const { link, keepExisting, note } = this.#options;
    if (key.includes(undefined) && !this.#hasNotedMissingKey) {
      this.#hasNotedMissingKey = true;
      note(`rows lack the partition key ${paths.join(', ')}, the first in ${placeOf(line)}`);
    }
    if (!this.#seen.add(link + identity) || ++this.#repeatCount > REPEATS_SHOWN) return;
    const outcome = keepExisting ? 'is skipped' : 'replaces it';
    note(`${placeOf(line)} has the id and partition key of an earlier row, and ${outcome}`);
  }

  #count(line: number, result: WriteResult): void {
    const { statusCode, message = '' } = result;
    if (statusCode === 200) this.counts.replaced++;
    if (statusCode < 300) this.counts.imported++;
    else if (statusCode === 409 && this.#options.keepExisting && !/unique/i.test(message)) this.counts.kept++;
    else this.#fail({ line, problem: problemOf(result) });
    this.#options.onProgress?.();
  }

  #fail(row: BadRow): void {
    this.counts.failed++;
    this.#options.onBadRow(row);
  }
}
