/**
 * Follows one collection's writes for the server's own use, without the events and resume tokens of a change
 * stream. It reads the engine's change feed page by page. An `etag` is the feed's position after a page.
 */

import { WorkBudget } from '../../../base/index.ts';
import type { ChangeResult, ChangeStart } from '../../../engine/index.ts';
import type { Doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { changeRowSteps, documentAfter } from './change-event.ts';

const PAGE_ROWS = 512;
/** The engine never cuts a page short for its size before it holds this many bytes. */
const PAGE_BYTES_MIN = 1 << 20;

export interface DocumentChange {
  /** The item's id. */
  readonly id: string;
  readonly isInsert: boolean;
  /** Undefined for a delete. */
  readonly document: Doc | undefined;
}

/**
 * Reads the writes to an unsharded collection, from any region, in the order in which they reached this
 * region.
 */
export class ChangeReader {
  /** Whether the last page ended with the latest write. */
  isCaughtUp = false;
  #etag: string;

  constructor(etag: string) {
    this.#etag = etag;
  }

  get etag(): string {
    return this.#etag;
  }

  static async fromNow(operation: Operation, collection: Collection): Promise<ChangeReader> {
    return new ChangeReader((await readPage(operation, collection, { kind: 'now' }, 0)).etag);
  }

  clone(): ChangeReader {
    return new ChangeReader(this.#etag);
  }

  /** The next page. @throws DatabaseError `BadRequest` if the position is older than the retention. */
  async next(operation: Operation, collection: Collection, waitMs = 0): Promise<DocumentChange[]> {
    const page = await readPage(operation, collection, { kind: 'etag', etag: this.#etag }, waitMs);
    this.#etag = page.etag;
    const bytes = page.rows.reduce((sum, row) => sum + row.length, 0);
    // Under constant writes no page is empty, so a page that is not full must count as the last.
    const hasRoom = page.rows.length > 0 && page.rows.length < PAGE_ROWS && bytes < PAGE_BYTES_MIN;
    this.isCaughtUp = hasRoom || !page.isModified;
    const budget = new WorkBudget(operation.services.scheduler);
    const changes: DocumentChange[] = [];
    for (const text of page.rows) {
      const row = await budget.finish(changeRowSteps(text));
      const { id = row.current.id, operationType } = row.metadata;
      changes.push({ id: String(id), isInsert: operationType === 'create', document: documentAfter(row) });
    }
    return changes;
  }

  /** Passes to `take` at least all the writes that had arrived before the call. */
  async catchUp(
    operation: Operation,
    collection: Collection,
    take: (change: DocumentChange) => void,
  ): Promise<void> {
    do {
      for (const change of await this.next(operation, collection)) take(change);
      await operation.pause();
    } while (!this.isCaughtUp);
  }
}

async function readPage(
  operation: Operation,
  { path, record }: Collection,
  start: ChangeStart,
  waitMs: number,
): Promise<ChangeResult> {
  const page = await operation.services.engine.items.changes({
    path,
    intendedContainerRid: record.rid,
    mode: 'all',
    start,
    waitMs,
    itemCountMax: PAGE_ROWS,
  });
  operation.charge += page.charge;
  return page;
}
