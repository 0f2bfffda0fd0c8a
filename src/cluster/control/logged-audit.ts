import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { type JsonObject, SerialQueue } from '../../base/index.ts';
import type { Log, Lsn } from '../../log/index.ts';
import { entriesOf, NEW_AUDIT_PARTITION as NEW, AUDIT_PAGES_PARTITION as PAGES } from './partitions.ts';

export interface AuditLimits {
  /** New entries become a page at this size. */
  readonly pageBytes: number;
  readonly pagesMax: number;
}

/** 1 GiB of entries before compression. */
const LIMITS: AuditLimits = { pageBytes: 256 << 10, pagesMax: 4_096 };

interface Page {
  /** The LSN that the page's last entry had in the partition of new entries. */
  readonly lastLsn: Lsn;
  readonly entries: readonly JsonObject[];
}

/** The audit log in a log: new entries one by one, and older ones in deflated pages. */
export class LoggedAudit {
  readonly #log: Log;
  readonly #limits: AuditLimits;
  readonly #turns = new SerialQueue();
  /** The entries after the last page, oldest first; undefined until their first use. */
  #new: { readonly entries: JsonObject[]; bytes: number } | undefined;

  constructor(log: Log, limits = LIMITS) {
    this.#log = log;
    this.#limits = limits;
  }

  append(entry: JsonObject): Promise<void> {
    return this.#turns.take(async () => {
      const found = await this.#load();
      const bytes = Buffer.from(JSON.stringify(entry));
      const lastLsn = await this.#log.append(NEW, this.#log.tail(NEW), [bytes]);
      found.entries.push(entry);
      found.bytes += bytes.length;
      if (found.bytes >= this.#limits.pageBytes) await this.#pack({ lastLsn, entries: found.entries });
    });
  }

  /** A position is the LSN of a page. The first answer has the new entries and the last page. */
  page(before: number): Promise<JsonObject> {
    return this.#turns.take(async () => {
      const [head, tail] = [this.#log.head(PAGES), this.#log.tail(PAGES)];
      const lsn = Math.min(before - 1, tail);
      const older = (await this.#read(lsn))?.entries ?? [];
      const newer = before > tail ? (await this.#load()).entries : [];
      return { value: [...older, ...newer].reverse(), ...(lsn > head && { before: lsn }) };
    });
  }

  async #pack(page: Page): Promise<void> {
    const lsn = await this.#log.append(PAGES, this.#log.tail(PAGES), [deflateRawSync(JSON.stringify(page))]);
    this.#new = { entries: [], bytes: 0 };
    await this.#log.trim(NEW, page.lastLsn);
    if (lsn > this.#limits.pagesMax) await this.#log.trim(PAGES, lsn - this.#limits.pagesMax);
  }

  async #read(lsn: Lsn): Promise<Page | undefined> {
    const [entry] = lsn < this.#log.head(PAGES) ? [] : await this.#log.read(PAGES, lsn, 1);
    return entry && JSON.parse(inflateRawSync(entry).toString());
  }

  async #load(): Promise<{ readonly entries: JsonObject[]; bytes: number }> {
    if (this.#new !== undefined) return this.#new;
    const found = { entries: [] as JsonObject[], bytes: 0 };
    // The previous coordinator may have died between writing a page and trimming its entries.
    const packed = (await this.#read(this.#log.tail(PAGES)))?.lastLsn ?? 0;
    for await (const [, entry] of entriesOf(this.#log, NEW, packed + 1)) {
      found.entries.push(JSON.parse(entry.toString()));
      found.bytes += entry.length;
    }
    this.#new = found;
    return found;
  }
}
