/**
 * Keeps the merging and encoding of many or large rows out of their transaction, which cannot yield.
 *
 * The edits first run in steps on assumed rows, and give a *draft*: what they read, and what they would
 * write. The transaction then only compares those reads with the stored rows, and makes the writes. The first
 * draft assumes that no row exists, and the next has the rows that the transaction found. If another writer
 * has changed even those, the edits run inside the transaction, so that they do not starve.
 */
import { finish, forEachSteps, type Steps, WORK_PER_UNIT, type WorkBudget } from '../../../base/index.ts';
import { REPEAT } from '../../../engine/index.ts';
import { LARGE_ITEM_LIMITS, MODEL_ID_BYTES_MAX, readItem } from '../../../resource/index.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import { ROW_WORK, type RowStore } from './partition-writer.ts';

/** Edits of this size, with the rows that they change, take some tens of milliseconds. */
const DRAFTED_BYTES_MIN = 512 << 10;
/** Each edit counts as this many bytes beside its values. */
const EDIT_BYTES = 512;

type Bodies = ReadonlyMap<string, Buffer | undefined>;
type RowPut = Parameters<RowStore['write']>[1];

/** Edits of some partitions. They may depend only on the rows that they read. */
export interface Edits<T> {
  readonly partitions: readonly (readonly { readonly key: ItemKey; readonly valueBytes?: number }[])[];
  /** A failed condition leaves some rows unread, so their sizes must not be looked up: a read is charged. */
  readonly mayLeaveRowsUnread?: boolean;
  /** `stores` has one member for each partition. */
  steps(stores: readonly RowStore[]): Steps<T>;
}

class PartitionDraft implements RowStore {
  readonly writes: { readonly id: string; put: RowPut }[] = [];
  readonly #readIds: string[] = [];
  readonly #assumed: Bodies | undefined;

  constructor(assumed: Bodies | undefined) {
    this.#assumed = assumed;
  }

  get(id: string): ReturnType<RowStore['get']> {
    this.#readIds.push(id);
    const body = this.#assumed?.get(id);
    return body && { body };
  }

  write(id: string, put: RowPut): void {
    this.writes.push({ id, put });
  }

  holdsIn(store: RowStore): boolean {
    return this.#readIds.every((id) => {
      const [assumed, stored] = [this.#assumed?.get(id), store.get(id)?.body];
      return assumed && stored ? assumed.equals(stored) : assumed === stored;
    });
  }
}

interface Draft<T> {
  readonly parts: readonly PartitionDraft[];
  /** An error counts only if the assumed rows prove to be the stored ones. */
  readonly outcome: { readonly result: T } | { readonly error: unknown };
}

function* draftOf<T>(edits: Edits<T>, assumed: readonly Bodies[]): Steps<Draft<T>> {
  const parts = edits.partitions.map((_, at) => new PartitionDraft(assumed[at]));
  try {
    const result = yield* edits.steps(parts);
    for (const { writes } of parts) {
      yield* forEachSteps(writes, ROW_WORK, (write) => {
        const { text } = readItem(write.put.body, undefined, MODEL_ID_BYTES_MAX, LARGE_ITEM_LIMITS);
        write.put = { isWellFormed: true, ...write.put, body: text };
      });
      yield;
    }
    return { parts, outcome: { result } };
  } catch (error) {
    return { parts, outcome: { error } };
  }
}

async function draftInTurns<T>(
  budget: WorkBudget,
  edits: Edits<T>,
  assumed: readonly Bodies[],
): Promise<Draft<T>> {
  // Binding these values, or reading these rows, has taken at least that.
  await budget.spend(WORK_PER_UNIT);
  return budget.finish(draftOf(edits, assumed));
}

function written<T>({ parts, outcome }: Draft<T>, stores: readonly RowStore[]): T {
  if ('error' in outcome) throw outcome.error;
  for (const [at, { writes }] of parts.entries())
    for (const { id, put } of writes) stores[at]?.write(id, put);
  return outcome.result;
}

function storedBytesOf({ partitions }: Edits<unknown>, stores: readonly RowStore[]): number {
  let bytes = 0;
  for (const [at, edits] of partitions.entries())
    for (const { key } of edits) bytes += stores[at]?.get(key.id)?.body.length ?? 0;
  return bytes;
}

function bodiesOf({ partitions }: Edits<unknown>, stores: readonly RowStore[]): Bodies[] {
  return partitions.map((edits, at) => {
    const bodies = new Map<string, Buffer | undefined>();
    for (const { key } of edits) bodies.set(key.id, stores[at]?.get(key.id)?.body);
    return bodies.set(STATIC_ID, stores[at]?.get(STATIC_ID)?.body);
  });
}

/** Calls `commit`, at most twice. That must run a transaction whose body calls `edit`. */
export async function commitEdits<T, R>(
  budget: WorkBudget,
  edits: Edits<T>,
  commit: (edit: (stores: readonly RowStore[]) => T) => Promise<R>,
): Promise<R> {
  let bytes = 0;
  for (const partition of edits.partitions)
    for (const { valueBytes = 0 } of partition) bytes += EDIT_BYTES + valueBytes;
  // Both drafts are kept: a transaction on another process's shard always begins by assuming that no row
  // exists.
  const drafts = bytes < DRAFTED_BYTES_MIN ? [] : [await draftInTurns(budget, edits, [])];
  let found: readonly Bodies[] = [];
  let isLastAttempt = false;
  const edit = (stores: readonly RowStore[]): T => {
    const draft = drafts.find(({ parts }) => parts.every((part, at) => part.holdsIn(stores[at] as RowStore)));
    if (draft !== undefined) return written(draft, stores);
    const isShort =
      bytes < DRAFTED_BYTES_MIN &&
      (edits.mayLeaveRowsUnread || bytes + storedBytesOf(edits, stores) < DRAFTED_BYTES_MIN);
    if (isShort || isLastAttempt) return finish(edits.steps(stores));
    found = bodiesOf(edits, stores);
    throw REPEAT;
  };
  try {
    return await commit(edit);
  } catch (error) {
    if (error !== REPEAT) throw error;
  }
  drafts.push(await draftInTurns(budget, edits, found));
  isLastAttempt = true;
  return commit(edit);
}
