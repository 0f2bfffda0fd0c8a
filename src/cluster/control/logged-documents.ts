/**
 * A small store of named JSON documents in one partition of a log, so that the next coordinator finds them.
 *
 * Each write appends an entry, and the last entry of a name counts. A log can only be trimmed from its start,
 * so a document that is never rewritten would keep all later entries. Compaction therefore appends the oldest
 * live documents again, and trims the log up to the oldest that remains.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { ByteReader, ByteWriter, SerialQueue } from '../../base/index.ts';
import type { Log, Lsn } from '../../log/index.ts';
import type { Documents } from '../../monitor/index.ts';
import { entriesOf, DOCUMENTS_PARTITION as PARTITION } from './partitions.ts';

/** The log keeps twice as many entries as there are documents, and up to twice this many more. */
const SLACK = 16;
/**
 * Each write appends up to this many old documents again, so that trimming outpaces the growth of the log.
 */
const MOVES_MAX = 2;

/** Documents in one partition of a log. An entry is a name, then deflated JSON, or nothing for a removal. */
export class LoggedDocuments {
  readonly #log: Log;
  /** In the order of their LSNs. */
  readonly #live = new Map<string, { readonly lsn: Lsn; readonly body: Uint8Array }>();
  readonly #turns = new SerialQueue();
  #trimmed: Lsn = 0;

  private constructor(log: Log) {
    this.#log = log;
  }

  static async open(log: Log): Promise<LoggedDocuments> {
    const documents = new LoggedDocuments(log);
    for await (const [lsn, entry] of entriesOf(log, PARTITION)) {
      const reader = new ByteReader(entry);
      documents.#note(reader.string(), lsn, reader.rest());
    }
    return documents;
  }

  /** The documents whose names begin with `folder` and a slash. */
  folder(folder: string): Documents {
    const prefix = `${folder}/`;
    return {
      list: async () =>
        [...this.#live.keys()]
          .flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : []))
          .sort(),
      read: async (name) => {
        const found = this.#live.get(prefix + name);
        return found && JSON.parse(inflateRawSync(found.body).toString());
      },
      write: (name, value) => this.#put(prefix + name, Buffer.from(deflateRawSync(JSON.stringify(value)))),
      remove: (name) => this.#put(prefix + name, Buffer.alloc(0)),
    };
  }

  #put(name: string, body: Uint8Array): Promise<void> {
    return this.#turns.take(async () => {
      await this.#append(name, body);
      await this.#compact();
    });
  }

  async #append(name: string, body: Uint8Array): Promise<void> {
    const entry = new ByteWriter(body.length + 128).string(name).raw(body).finish();
    this.#note(name, await this.#log.append(PARTITION, this.#log.tail(PARTITION), [entry]), body);
  }

  #note(name: string, lsn: Lsn, body: Uint8Array): void {
    this.#live.delete(name);
    if (body.length > 0) this.#live.set(name, { lsn, body });
  }

  /** In small steps, because a large commit would delay the renewal of the coordinator's lease. */
  async #compact(): Promise<void> {
    for (let moves = 0; moves < MOVES_MAX; moves++) {
      const [oldest] = this.#live;
      if (oldest === undefined || this.#log.tail(PARTITION) - oldest[1].lsn < 2 * this.#live.size + SLACK)
        break;
      await this.#append(oldest[0], oldest[1].body);
    }
    const [first] = this.#live.values();
    const outdated = first === undefined ? this.#log.tail(PARTITION) : first.lsn - 1;
    if (outdated - this.#trimmed < SLACK) return;
    await this.#log.trim(PARTITION, outdated);
    this.#trimmed = outdated;
  }
}
