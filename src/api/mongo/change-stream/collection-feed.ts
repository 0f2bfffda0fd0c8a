/** The changes of one collection that a stream has read and not yet delivered. */
import { createHash } from 'node:crypto';
import type { ChangeResult, ChangeStart } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Doc, decodeDocument, doc, keyOf, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { creationOf, type DefinitionChange, historyOf } from '../catalog/definition-history.ts';
import type { Drop } from '../catalog/dropped-collections.ts';
import type { Operation } from '../operation.ts';
import { turnOf } from '../session/turns.ts';
import type { ChangeRow } from './change-event.ts';
import type { StreamPosition } from './resume-token.ts';

/** A write's clock may be behind the clock that dated the collection. */
const CLOCK_SKEW_MS = 60_000;
/** Of the changes that a stream saves when their collection is dropped. */
const REST_BYTES_MAX = 16 << 20;
/** A stream that found no change this shortly before a drop elsewhere counts as having read all. */
const CAUGHT_UP_MS = 1000;
/** The position before a collection's first write. */
const FIRST_ETAG = '"0"';

/** The last changes of a collection, from the start of the page that the stream was in. */
interface Rest {
  readonly rows: ChangeRow[];
  /** The last change that the stream had read when the saving began. */
  readonly lastRead: string | undefined;
  /** Follows the last change of the collection; undefined if the rows stop short of it. */
  readonly endEtag: string | undefined;
  readonly timeMs: number;
}

const identityOf = ({ current, metadata: { id, timeMs } }: ChangeRow): string =>
  JSON.stringify([current.id ?? id, current._etag, timeMs]);

/** The place of a write in its transaction. */
interface Step {
  readonly transaction: string;
  readonly turn: number;
}

/** `round`: the first round of reads that began after the stream knew of the change. */
export type Pending = { readonly timeMs: number; readonly round: number } & (
  | { readonly kind: 'write'; readonly row: ChangeRow; readonly digest: string; readonly step?: Step }
  | { readonly kind: 'definition'; readonly change: DefinitionChange }
);

/** Within a millisecond, writes are ordered by their hybrid time, and precede changes of a definition. */
export function precedes(a: Pending, b: Pending): boolean {
  if (a.kind === 'write' && b.kind === 'write' && a.step && a.step.transaction === b.step?.transaction)
    return a.step.turn < b.step.turn;
  const timeOf = (one: Pending): number => (one.kind === 'write' ? (one.row.metadata.time ?? 0) : Infinity);
  return a.timeMs === b.timeMs ? timeOf(a) < timeOf(b) : a.timeMs < b.timeMs;
}

export class CollectionFeed {
  readonly rid: string;
  /** The last known definition; undefined if the collection was dropped before the stream resumed. */
  collection: Collection | undefined;
  isDropped = false;
  /** Whether the collection is gone, and may have had writes that the stream has not read. */
  hasLostWrites = false;
  /** The last round in which a read found nothing. */
  emptyRound = 0;
  readonly #position: StreamPosition;
  #writes: Pending[] = [];
  #definitions: (Pending & { readonly kind: 'definition' })[] = [];
  /** Follows the last of `#writes`. */
  #etag = '';
  #lastRead: string | undefined;
  #rest: Rest | undefined;
  /** When a read last ended without a change. */
  #caughtUpMs = -Infinity;
  /** The transaction of the last write that was read, and how many of its writes were. */
  #commit: { readonly name: string; readonly result: Doc; writes: number } | undefined;

  constructor(rid: string, position: StreamPosition) {
    this.rid = rid;
    this.#position = position;
  }

  get needsRead(): boolean {
    return this.#writes.length === 0 && !this.isDropped;
  }

  /** The name that the collection had at the stream's position. */
  get name(): string | undefined {
    return this.#definitions.find(({ change }) => change.from)?.change.from ?? this.collection?.name;
  }

  get next(): Pending | undefined {
    const [[write], [definition]] = [this.#writes, this.#definitions];
    if (write === undefined || definition === undefined) return write ?? definition;
    const { type } = definition.change;
    return type !== 'create' && (type === 'drop' || precedes(write, definition)) ? write : definition;
  }

  /**
   * Takes note of the present definition, or with undefined that the collection is gone.
   * `drop` is known only in the region that dropped it.
   */
  follow(collection: Collection | undefined, round: number, nowMs: number, drop?: Drop): void {
    if (this.isDropped || (collection !== undefined && collection === this.collection)) return;
    const pendingOf = (change: DefinitionChange) =>
      ({ kind: 'definition', change, timeMs: change.timeMs, round }) as const;
    if (collection === undefined) {
      if (drop !== undefined) this.follow(drop.collection, round, nowMs);
      this.isDropped = true;
      const timeMs = this.#rest?.timeMs ?? drop?.timeMs ?? nowMs;
      const etag = this.#writes.length > 0 ? this.#etag : this.#position.etags.get(this.rid);
      const isAtEnd = drop?.ends.has(etag ?? FIRST_ETAG) ?? nowMs - this.#caughtUpMs <= CAUGHT_UP_MS;
      this.hasLostWrites = !this.#takeRest(round) && !isAtEnd;
      this.#definitions.push(pendingOf({ type: 'drop', timeMs, description: doc() }));
      return;
    }
    this.collection = collection;
    const { etags, defined, sinceMs = 0 } = this.#position;
    const creation = { type: 'create', timeMs: collection.createdMs, description: creationOf(collection) };
    const changes = historyOf(collection).filter(({ timeMs }) => timeMs > (defined.get(this.rid) ?? 0));
    this.#definitions = [...(etags.has(this.rid) || defined.has(this.rid) ? [] : [creation]), ...changes]
      .filter(({ timeMs }) => timeMs >= sinceMs)
      .map(pendingOf);
  }

  /** Advances the stream's position past `next`. */
  deliver(pending: Pending): void {
    const { etags, defined, delivered } = this.#position;
    if (pending.kind === 'write') {
      this.#writes.shift();
      delivered.set(this.rid, pending.digest);
      if (this.#writes.length === 0) this.#endPage();
      return;
    }
    const { type, timeMs } = pending.change;
    this.#definitions.shift();
    defined.set(this.rid, type === 'create' ? 0 : timeMs);
    if (type !== 'drop') return;
    for (const byRid of [etags, defined, delivered]) byRid.delete(this.rid);
    this.#position.droppedMs = Math.max(this.#position.droppedMs ?? 0, Math.floor(timeMs));
  }

  async read(operation: Operation, round: number, waitMs: number): Promise<void> {
    const page = await this.#page(operation, this.#position.etags.get(this.rid), waitMs);
    // A drop ends a read that waits for changes.
    if (page === undefined ? waitMs > 0 : page.rows.length === 0)
      this.#caughtUpMs = operation.services.runtime.nowMs();
    if (page === undefined) return;
    operation.charge += page.charge;
    const resumedDigest = this.#position.delivered.get(this.rid);
    const hash = createHash('sha1');
    for (const text of page.rows) {
      const row = JSON.parse(text.toString()) as ChangeRow;
      const { timeMs } = row.metadata;
      this.#lastRead = identityOf(row);
      hash.update(this.#lastRead);
      const digest = hash.copy().digest('base64url');
      const step = this.#stepOf(row);
      if (digest === resumedDigest) this.#writes = [];
      else this.#writes.push({ kind: 'write', row, digest, timeMs, round: round + 1, ...step });
      operation.matchedBytes += text.length;
    }
    this.#etag = page.etag;
    if (page.rows.length > 0) {
      if (this.#writes.length === 0) this.#endPage();
      return;
    }
    this.emptyRound = round;
    // A region that is behind returns no rows: the delivered events are still to come. And a token with an
    // etag would say that the creation was delivered.
    if (resumedDigest === undefined && this.#definitions[0]?.change.type !== 'create') this.#endPage();
  }

  /** Reads ahead to the end, because the collection is about to be dropped. A `read` may be under way. */
  async saveRest(operation: Operation, { ends }: Drop): Promise<void> {
    const lastRead = this.#lastRead;
    const startedMs = operation.services.runtime.nowMs();
    const rows: ChangeRow[] = [];
    let etag = this.#position.etags.get(this.rid);
    let isWhole = false;
    try {
      for (let bytes = 0; !isWhole && bytes <= REST_BYTES_MAX; ) {
        const page = await this.#page(operation, etag, 0);
        if (page === undefined) return;
        for (const text of page.rows) {
          rows.push(JSON.parse(text.toString()) as ChangeRow);
          bytes += text.length;
        }
        if (page.rows.length === 0 && etag !== undefined) ends.add(etag);
        etag = page.etag;
        // Under constant writes no page is empty.
        isWhole = page.rows.length === 0 || (rows.at(-1)?.metadata.timeMs ?? 0) > startedMs;
      }
    } catch (error) {
      // The drop goes on, and the stream reports the loss.
      if (!(error instanceof DatabaseError || error instanceof MongoError)) throw error;
    }
    const endEtag = isWhole ? etag : undefined;
    if (endEtag !== undefined) ends.add(endEtag);
    this.#rest = { rows, lastRead, endEtag, timeMs: operation.services.runtime.nowMs() };
  }

  /** Queues the saved changes that `read` has not. Returns whether the stream now has all changes. */
  #takeRest(round: number): boolean {
    if (this.#rest === undefined) return false;
    const { rows, lastRead, endEtag } = this.#rest;
    this.#rest = undefined;
    const at = rows.findLastIndex((row) => identityOf(row) === this.#lastRead);
    // The stream has read beyond what was saved.
    if (at < 0 && lastRead !== this.#lastRead) return endEtag !== undefined;
    for (const row of rows.slice(at + 1)) {
      const digest = createHash('sha1').update(identityOf(row)).digest('base64url');
      this.#writes.push({
        kind: 'write',
        row,
        digest,
        timeMs: row.metadata.timeMs,
        round,
        ...this.#stepOf(row),
      });
    }
    this.#etag = endEtag ?? this.#etag;
    return endEtag !== undefined;
  }

  #stepOf({ metadata: { commit } }: ChangeRow): { readonly step?: Step } {
    if (!commit?.result) return {};
    const name = `${commit.sequence} ${commit.result}`;
    if (this.#commit?.name !== name)
      this.#commit = { name, result: decodeDocument(Buffer.from(commit.result, 'base64')), writes: 0 };
    const { result } = this.#commit;
    const transaction = `${commit.sequence} ${keyOf(result.get('lsid') ?? null)}`;
    return { step: { transaction, turn: turnOf(result, this.#commit.writes++) } };
  }

  #endPage(): void {
    this.#position.etags.set(this.rid, this.#etag);
    this.#position.delivered.delete(this.rid);
  }

  /** Undefined if the collection was dropped or renamed meanwhile. */
  async #page(
    { services: { engine, catalog } }: Operation,
    etag: string | undefined,
    waitMs: number,
  ): Promise<ChangeResult | undefined> {
    const { path, createdMs } = catalog.byRid(this.rid) ?? (this.collection as Collection);
    const { range, sinceMs = 0 } = this.#position;
    const ms = Math.max(sinceMs, createdMs - CLOCK_SKEW_MS);
    const start: ChangeStart = etag === undefined ? { kind: 'time', ms } : { kind: 'etag', etag };
    const request = {
      path,
      intendedContainerRid: this.rid,
      start,
      waitMs,
      ...(range && { epkRange: range }),
    };
    try {
      return await engine.items.changes({ ...request, mode: 'all', withDetails: true });
    } catch (error) {
      if (catalog.findAny(path)?.record.rid !== this.rid) return undefined;
      const isLost = error instanceof DatabaseError && error.code === 'BadRequest';
      throw isLost ? new MongoError('ChangeStreamHistoryLost', error.message) : error;
    }
  }
}
