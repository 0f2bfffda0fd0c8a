/**
 * Keeps the merging and encoding of many or large rows out of their transaction, whose time is limited.
 *
 * The edits first run in steps on assumed rows, and give a *draft*: what they read, and what they would
 * write. The transaction then only compares those reads with the stored rows, and makes the writes. The first
 * draft assumes that no row exists, and the next has the rows that the transaction found. If another writer
 * has changed even those, the edits run inside the transaction, so that they do not starve.
 */
import {
  finish,
  forEachSteps,
  KeyedQueue,
  type Steps,
  WORK_PER_UNIT,
  type WorkBudget,
} from '../../../base/index.ts';
import { REPEAT, WRITE_WORK, withYields } from '../../../engine/index.ts';
import { LARGE_ITEM_LIMITS, MODEL_ID_BYTES_MAX, readItem } from '../../../resource/index.ts';
import type { Node, Request } from '../request.ts';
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

  *holdsIn(store: RowStore): Steps<boolean> {
    let holds = true;
    yield* forEachSteps(this.#readIds, WRITE_WORK, (id) => {
      if (!holds) return;
      const [assumed, stored] = [this.#assumed?.get(id), store.get(id)?.body];
      holds = assumed && stored ? assumed.equals(stored) : assumed === stored;
    });
    return holds;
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

function* holds({ parts }: Draft<unknown>, stores: readonly RowStore[]): Steps<boolean> {
  for (const [at, part] of parts.entries()) {
    if (!(yield* part.holdsIn(stores[at] as RowStore))) return false;
    yield;
  }
  return true;
}

/** Writes the first draft that holds. Without one, returns the stored rows. */
function* writeDraft<T>(
  edits: Edits<T>,
  drafts: readonly Draft<T>[],
  stores: readonly RowStore[],
): Steps<{ readonly result: T } | { readonly found: Bodies[] }> {
  for (const draft of drafts) {
    if (!(yield* holds(draft, stores))) continue;
    if ('error' in draft.outcome) throw draft.outcome.error;
    for (const [at, { writes }] of draft.parts.entries()) {
      yield* forEachSteps(writes, WRITE_WORK, ({ id, put }) => stores[at]?.write(id, put));
      yield;
    }
    return draft.outcome;
  }
  return { found: yield* bodiesOf(edits, stores) };
}

function storedBytesOf({ partitions }: Edits<unknown>, stores: readonly RowStore[]): number {
  let bytes = 0;
  for (const [at, edits] of partitions.entries())
    for (const { key } of edits) bytes += stores[at]?.get(key.id)?.body.length ?? 0;
  return bytes;
}

function* bodiesOf({ partitions }: Edits<unknown>, stores: readonly RowStore[]): Steps<Bodies[]> {
  const all: Bodies[] = [];
  for (const [at, edits] of partitions.entries()) {
    const bodies = new Map<string, Buffer | undefined>();
    yield* forEachSteps(edits, WRITE_WORK, ({ key }) => bodies.set(key.id, stores[at]?.get(key.id)?.body));
    all.push(bodies.set(STATIC_ID, stores[at]?.get(STATIC_ID)?.body));
    yield;
  }
  return all;
}

/** By their first row, the edits that have found large rows. They would invalidate each other's drafts. */
const QUEUES = new WeakMap<Node, KeyedQueue>();

/** Calls `commit`, up to three times. That must run a transaction whose body calls `edit`. */
export async function commitEdits<T, R>(
  { budget, node }: Request,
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
    const isShort =
      drafts.length === 0 &&
      (edits.mayLeaveRowsUnread || bytes + storedBytesOf(edits, stores) < DRAFTED_BYTES_MIN);
    if (isShort) return finish(edits.steps(stores));
    const outcome = withYields(stores[0], writeDraft(edits, drafts, stores));
    if ('result' in outcome) return outcome.result;
    if (isLastAttempt) return finish(edits.steps(stores));
    ({ found } = outcome);
    throw REPEAT;
  };
  try {
    return await commit(edit);
  } catch (error) {
    if (error !== REPEAT) throw error;
  }
  const redraft = async (error: unknown): Promise<R> => {
    if (error !== REPEAT) throw error;
    drafts.push(await draftInTurns(budget, edits, found));
    isLastAttempt = true;
    return commit(edit);
  };
  const queue = QUEUES.get(node) ?? new KeyedQueue();
  QUEUES.set(node, queue);
  const first = edits.partitions[0]?.[0]?.key;
  const name = `${first?._pk} ${first?.id}`;
  const mustReadAgain = queue.isBusy(name);
  return queue.take(name, () => (mustReadAgain ? commit(edit).catch(redraft) : redraft(REPEAT)));
}
