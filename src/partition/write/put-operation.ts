import { assert } from '../../base/index.ts';
import type { ItemOperation, Loser, Patch, Put, PutMarks } from '../../merge/index.ts';
import {
  applyOperation,
  creationBase,
  EMPTY_ITEM,
  isUnmarked,
  liveIncarnations,
  losersOf,
  marksOf,
  patchBase,
  visiblePut,
} from '../../merge/index.ts';
import type { PathEdit } from '../../resource/index.ts';
import { type HeldItem, isSuppressed } from '../cache/item-cache.ts';
import type { Change } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { Intent, Stamp } from './intent.ts';
import type { ItemDraft } from './transaction.ts';

/** What the operations of one entry share. */
export type EntryStamp = Pick<ItemOperation, 'dot' | 'context' | 'time'>;

/** What a put says beside its body: see merge's Put. */
interface PutFields extends PutMarks {
  readonly priority: number | undefined;
  readonly ttl?: number | undefined;
}

function putOperation(
  head: EntryStamp,
  fields: PutFields,
  { incarnation, body }: Pick<Put, 'incarnation' | 'body'>,
  patch: Patch | undefined,
  covered: HeldItem | undefined,
): ItemOperation {
  const { priority, ttl } = fields;
  const { dot, context, time } = head;
  const plain = { kind: 'put' as const, dot, context, time, incarnation, priority, ttl, patch, body };
  if (isUnmarked(fields)) return plain;
  const put = Object.assign(plain, marksOf(fields));
  return fields.keeps === true ? Object.assign(put, { losers: keptLosers(covered) }) : put;
}

/** Ends what is there. */
function deleteOperation(head: EntryStamp, covered: HeldItem): ItemOperation {
  const incarnations = liveIncarnations(covered.state);
  const losers = keptLosers(covered);
  const deletion = { kind: 'delete' as const, ...head, incarnations };
  return losers === undefined ? deletion : { ...deletion, losers };
}

/** What a write that covers the item must carry along. */
function keptLosers(covered: HeldItem | undefined): readonly Loser[] | undefined {
  if (covered === undefined) return undefined;
  const losers = losersOf(covered.state, isSuppressed(covered));
  return losers.length === 0 ? undefined : losers;
}

/** The merge module's account of a patch; undefined for a whole write. */
function patchOf(
  before: HeldItem | undefined,
  edits: readonly PathEdit[] | undefined,
  { keeps }: PutMarks,
): Patch | undefined {
  if (edits === undefined) return undefined;
  const [first] = edits;
  const state = before?.state ?? EMPTY_ITEM;
  // Writes that are kept when they lose must be able to conflict, which those of a divisible lineage cannot.
  const base =
    first?.kind === 'seed'
      ? creationBase(state, first.isDivisible === true && keeps !== true)
      : patchBase(state);
  return base && { base, edits };
}

/** Takes away what is there; see merge's Expiry. */
function expiryOperation(head: EntryStamp, covered: HeldItem | undefined): ItemOperation {
  const losers = keptLosers(covered);
  const expiry = { kind: 'expire' as const, ...head };
  return losers === undefined ? expiry : { ...expiry, losers };
}

/** What somebody decided on an item, as the operation that it becomes. */
export function intendedOperation(
  head: EntryStamp,
  { before, intent }: { readonly before: HeldItem | undefined; readonly intent: Intent },
  stamp: Stamp,
): ItemOperation {
  if (intent.kind === 'delete') {
    assert(before !== undefined, 'a delete is decided only on an item that is there');
    return deleteOperation(head, before);
  }
  const { incarnation } = stamp;
  const body = intent.render(stamp);
  const patch = patchOf(before, intent.edits, intent);
  return putOperation(head, intent, { incarnation, body }, patch, before);
}

/**
 * The operations that a transaction's effect on one item amounts to, in the order in which they apply.
 * `covered`: the item as it is now.
 */
function draftedOperations(
  head: EntryStamp,
  { endsOld, put, edits, verdict }: ItemDraft,
  covered: HeldItem | undefined,
): ItemOperation[] {
  const operations: ItemOperation[] = [];
  let present = covered;
  if (endsOld) {
    assert(present !== undefined, 'only what was there ends');
    const deletion = deleteOperation(head, present);
    operations.push(deletion);
    if (put !== undefined) {
      const state = applyOperation(present.state, deletion);
      present = { ...present, state, visible: visiblePut(state) };
    }
  }
  if (put !== undefined) operations.push(putOperation(head, put, put, patchOf(present, edits, put), present));
  if (verdict !== undefined) operations.push({ ...head, ...verdict });
  return operations;
}

/** Where items are found as they are now. */
interface Items {
  lookup(key: ItemKey): HeldItem | undefined;
}

/** A transaction's effect, as changes of one entry. */
export function draftedChanges(head: EntryStamp, drafts: readonly ItemDraft[], items: Items): Change[] {
  return drafts.flatMap((draft) => {
    const operations = draftedOperations(head, draft, items.lookup(draft.key));
    return operations.map((operation) => ({ itemKey: draft.key, operation }));
  });
}

/** These items are taken away, as changes of one entry. */
export function expiryChanges(head: EntryStamp, keys: Iterable<ItemKey>, items: Items): Change[] {
  return [...keys].map((itemKey) => ({
    itemKey,
    operation: expiryOperation(head, items.lookup(itemKey)),
  }));
}
