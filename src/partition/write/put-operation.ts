/**
 * Turns this region's decisions about items into the operations that it logs.
 *
 * The main choice is how other regions are to merge a put with concurrent writes. It is logged as one of:
 * - an *update*, with its operators, if the container merges by *replay*: regions run concurrent updates
 *   again in a shared order, and the item keeps them meanwhile in a *replay history*;
 * - a *patch*, with its edits by path, if the container does not;
 * - a full write, which wins or loses as a whole. Over an item with a history, it records what it changed.
 *   An account's only region logs every put in this way, because nothing is concurrent with it.
 *
 * A write also carries the unresolved *losers* that it supersedes, so that they stay in the conflicts feed.
 * `covered` is the item's state before the write.
 */
import { assert } from '../../base/index.ts';
import { sameDot } from '../../causality/index.ts';
import {
  applyOperation,
  creationBase,
  EMPTY_ITEM,
  hiddenVersionOf,
  type ItemOperation,
  isUnmarked,
  joinParts,
  type Loser,
  liveIncarnations,
  losersOf,
  marksOf,
  type Patch,
  type PlannedWrite,
  type Put,
  type PutMarks,
  patchBase,
  planOverwrite,
  planUpdate,
  rankedCreateOf,
  type StoredPut,
  type TermMark,
  type UpdateRole,
  visiblePut,
  withTails,
} from '../../merge/index.ts';
import {
  assignedPaths,
  CELLS_PRIORITY,
  INITIAL_VALUE,
  RULES_VERSION,
  type UpdateProgram,
} from '../../resource/index.ts';
import type { Change } from '../codec/entry.ts';
import { candidateOf, type HeldItem, isSuppressed } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { isRequestSession, type RetryRecord } from '../codec/retry-record.ts';
import { needsWholeReport, WHOLE_ITEM } from '../state/contested-items.ts';
import type { Claimants } from '../unique/lost-values.ts';
import { acquisitionIn } from './acquisition.ts';
import type { Guard, Intent, PutIntent, Stamp, UpdateIntent } from './intent.ts';
import type { ItemDraft } from './item-draft.ts';
import type { ReplayRules } from './replay-rules.ts';

/** What the operations of one entry share. */
export type EntryStamp = Pick<ItemOperation, 'dot' | 'context' | 'time' | keyof TermMark>;

/** Access to the current state of the items. */
interface Items {
  readonly replay: ReplayRules;
  readonly items: Claimants;
  lookup(key: ItemKey): HeldItem | undefined;
}

/** A put that has been decided. */
interface Decided extends Pick<PutIntent, 'edits' | 'update' | 'guard'>, Pick<PlannedWrite, 'ahead'> {
  readonly fields: PutMarks & Pick<PutIntent, 'priority' | 'ttl'>;
  readonly content: Pick<Put, 'incarnation' | 'body'>;
  /** The item's current state, which the put supersedes. */
  readonly covered: HeldItem | undefined;
}

function putOperation(
  head: EntryStamp,
  { fields, content, covered, edits, update, guard, ahead }: Decided,
  replay: ReplayRules,
): Put {
  const { priority, ttl } = fields;
  const { incarnation, body } = content;
  const { dot, context, time } = head;
  // After a conflict, change streams must report the whole item instead of a difference.
  const isWhole = covered !== undefined && needsWholeReport(covered.state);
  const hasHistory = covered?.state.history !== undefined;
  const isReplayed = isReplayedUpdate({ fields, covered, update }, replay);
  const isAlone = edits !== undefined && !isReplayed && replay.isOnlyRegion();
  // Edits of paths cannot be merged with the steps of a history.
  const patch =
    isReplayed || hasHistory || isAlone ? undefined : patchOf(head, { covered, edits, fields }, replay);
  const put = { kind: 'put' as const, dot, context, time, incarnation, priority, ttl, patch, body };
  if (head.generation !== undefined) Object.assign(put, head);
  if (!isUnmarked(fields))
    Object.assign(put, marksOf(fields), fields.keeps && { losers: keptLosers(covered) });
  if (isWhole && fields.isUpdate) Object.assign(put, { isUpdate: undefined });
  // One write region replays nothing, but a forced failover leaves conflicts there too.
  if (isWhole && patch !== undefined) Object.assign(put, { isReplacement: true });
  if (isAlone && !isWhole) Object.assign(put, { assigned: assignedPaths(edits) });
  if (!isReplayed && !hasHistory) return put;
  const version = candidateOf(covered);
  const shown = version?.incarnation === incarnation ? version : undefined;
  const write: PlannedWrite = {
    dot,
    time,
    state: covered?.state ?? EMPTY_ITEM,
    shown,
    isStable: replay.isStable,
    searchedKey: fields.acquisition?.race?.searchedKey,
    ahead,
  };
  if (isReplayed && update !== undefined && update.isCompaction !== true) {
    const assigned = isWhole || shown === undefined ? WHOLE_ITEM : assignedPaths(edits);
    const role = roleOf(update, shown);
    const program = marked(update.program, guard, fields);
    return Object.assign(put, { update: planUpdate(write, { program, assigned, role }) });
  }
  const overwrite = planOverwrite(write, body, isReplayed);
  return Object.assign(put, { overwrite }, edits && !isWhole ? { isUpdate: true as const } : undefined);
}

/**
 * Whether to log an update for replay. An item with a history shows that another region already replays, even
 * if this region has not yet learned that replay is on.
 */
function isReplayedUpdate(
  { fields, covered, update }: Pick<Decided, 'fields' | 'covered' | 'update'>,
  replay: ReplayRules,
): boolean {
  return (
    update !== undefined && fields.keeps !== true && (covered?.state.history !== undefined || replay.isOn())
  );
}

function marked(
  { language, instructions }: UpdateProgram,
  guard: Guard | undefined,
  { isIdle }: PutMarks,
): UpdateProgram {
  return { language, instructions, version: RULES_VERSION, isTransactional: guard === 'transaction', isIdle };
}

/** Marks a conditional write, so that other regions can count its races. */
function guarded(operation: ItemOperation, guard: Guard | undefined, replay: ReplayRules): ItemOperation {
  const isMarked = guard !== undefined && !replay.isOnlyRegion();
  return isMarked ? Object.assign(operation, { isConditional: true }) : operation;
}

function roleOf({ uniqueKey, cancels }: UpdateIntent, shown: StoredPut | undefined): UpdateRole | undefined {
  if (shown === undefined) return { kind: 'creation', uniqueKey };
  return cancels === undefined ? undefined : { kind: 'cancellation', target: cancels };
}

/** Deletes all live incarnations of the item. */
function deleteOperation(head: EntryStamp, covered: HeldItem, losers = keptLosers(covered)): ItemOperation {
  const incarnations = liveIncarnations(covered.state);
  const deletion = { kind: 'delete' as const, ...head, incarnations };
  return losers === undefined ? deletion : { ...deletion, losers };
}

/** The unresolved losers that a write over this item must carry, so that they stay conflicts. */
function keptLosers(covered: HeldItem | undefined): readonly Loser[] | undefined {
  if (covered === undefined) return undefined;
  const losers = losersOf(covered.state, isSuppressed(covered));
  return losers.length === 0 ? undefined : losers;
}

/** The merge module's form of a patch; undefined for a full write. */
function patchOf(
  { dot, time }: EntryStamp,
  { covered: before, edits, fields: { keeps, priority } }: Pick<Decided, 'covered' | 'edits' | 'fields'>,
  { isStable, isOn, correctsRaces }: ReplayRules,
): Patch | undefined {
  const state = before?.state ?? EMPTY_ITEM;
  if (edits === undefined) {
    // Of the containers that several regions write, only those with a resolution path are left.
    const isRanked = !keeps && priority !== CELLS_PRIORITY && !isOn() && correctsRaces();
    return isRanked ? rankedCreateOf(state) : undefined;
  }
  const [first] = edits;
  // Writes that are kept when they lose must be able to conflict, which those of a divisible lineage cannot.
  const base =
    first?.kind === INITIAL_VALUE
      ? creationBase(state, first.isDivisible === true && keeps !== true)
      : patchBase(state);
  const body = before?.visible?.body;
  // Where losers are kept, concurrent appends are a conflict.
  if (!base || !body || keeps) return base && { base, edits };
  return withTails(
    { base, edits },
    { dot, time, body, pending: () => joinParts(state.pending ?? [], base), isStable },
  );
}

/** Removes the item as an expiry; see merge's Expiry. */
function expiryOperation(
  head: EntryStamp,
  covered: HeldItem | undefined,
  replay: ReplayRules,
): ItemOperation {
  const losers = keptLosers(covered);
  const expiry = { kind: 'expire' as const, ...head };
  if (losers !== undefined) return { ...expiry, losers };
  return covered?.state.history !== undefined || replay.isOn() ? { ...expiry, isRevocable: true } : expiry;
}

/** The operation for a decision on one item outside a transaction. */
export function intendedOperation(
  head: EntryStamp,
  { before, intent }: { readonly before: HeldItem | undefined; readonly intent: Intent },
  stamp: Stamp,
  replay: ReplayRules,
): ItemOperation {
  if (intent.kind === 'delete') {
    assert(before !== undefined, 'only a visible item is deleted');
    return intent.isExpiry
      ? expiryOperation(head, before, replay)
      : guarded(deleteOperation(head, before), intent.guard, replay);
  }
  const content = { incarnation: stamp.incarnation, body: intent.render(stamp) };
  const { edits, update, guard } = intent;
  const put = putOperation(head, { fields: intent, content, covered: before, edits, update, guard }, replay);
  return guarded(put, guard, replay);
}

/**
 * The operations for a transaction's net effect on one item, in the order in which they apply. `covered` is
 * the item's current state.
 */
function draftedOperations(
  head: EntryStamp,
  draft: ItemDraft,
  covered: HeldItem | undefined,
  { replay, items }: Items,
): ItemOperation[] {
  const { put, edits, update, verdict, guard } = draft;
  assert(covered !== undefined || !draft.endsOld, 'only an existing item is removed');
  const end = covered && removalOf(head, draft, covered, replay);
  const operations = end === undefined ? [] : [end];
  if (put !== undefined) {
    let present = covered;
    if (covered !== undefined && end !== undefined) {
      const state = applyOperation(covered.state, end, replay.interpreters);
      present = { ...covered, state, visible: visiblePut(state) };
    }
    const acquisition = items.unique && acquisitionIn(head, { draft, put, covered: present }, items, replay);
    const fields = acquisition === undefined ? put : Object.assign({}, put, { acquisition });
    operations.push(
      putOperation(
        head,
        { fields, content: put, covered: present, edits, update, guard, ahead: draft.ahead },
        replay,
      ),
    );
  }
  // The write of a merge procedure, which has a verdict, is no client's decision.
  if (operations[0] && verdict === undefined) guarded(operations[0], guard, replay);
  if (verdict !== undefined) operations.push({ ...head, ...verdict });
  return operations;
}

/** The operation that removes the item's present incarnation, if the draft calls for one. */
function removalOf(
  head: EntryStamp,
  { endsOld, isExpiry, put, update, verdict }: ItemDraft,
  covered: HeldItem,
  replay: ReplayRules,
): ItemOperation | undefined {
  if (endsOld) return isExpiry ? expiryOperation(head, covered, replay) : deleteOperation(head, covered);
  const hidden = isSuppressed(covered) ? hiddenVersionOf(covered.state) : undefined;
  if (hidden && verdict?.kind === 'settle' && verdict.conflicts.some((dot) => sameDot(dot, hidden.dot)))
    return deleteOperation(head, covered);
  if (put === undefined || (candidateOf(covered) ?? put).incarnation === put.incarnation) return undefined;
  // The writer has not seen the hidden version that it replaces, so that one stays in the conflicts feed.
  if (hidden !== undefined) return deleteOperation(head, covered, [...(keptLosers(covered) ?? []), hidden]);
  // Replay would run an inserting upsert on the item that has expired or is suppressed.
  const isReplayed = isReplayedUpdate({ fields: put, covered, update }, replay);
  return isReplayed ? expiryOperation(head, covered, replay) : undefined;
}

/** A transaction's effect on one item, as changes of its entry. */
export function draftedChanges(head: EntryStamp, draft: ItemDraft, items: Items): Change[] {
  const { key: itemKey, statement } = draft;
  const operations = draftedOperations(head, draft, items.lookup(itemKey), items);
  return operations.map((operation) =>
    statement !== undefined && operation === operations.at(-1)
      ? { itemKey, operation, statement }
      : { itemKey, operation },
  );
}

/** Changes without an effect, at which the all-versions feed reports whether these items are visible. */
export function noticeChanges(head: EntryStamp, keys: readonly ItemKey[]): Change[] {
  return keys.map((itemKey) => ({ itemKey, operation: { kind: 'settle', ...head, conflicts: [] } }));
}

/** The changes of one entry that expires these items. */
export function expiryChanges(head: EntryStamp, keys: Iterable<ItemKey>, items: Items): Change[] {
  return [...keys].map((itemKey) => ({
    itemKey,
    operation: expiryOperation(head, items.lookup(itemKey), items.replay),
  }));
}

/** The retry record of an entry with these changes, which have not been applied yet. */
export function loggedRetry(
  retry: RetryRecord | undefined,
  changes: readonly Change[],
  items: Pick<Items, 'replay' | 'lookup'>,
): RetryRecord | undefined {
  // Of a NoSQL request that ran in two regions, only a single patch is undone, and that needs no tracking.
  if (retry === undefined || isRequestSession(retry.session) || !items.replay.correctsRaces()) return retry;
  const created: number[] = [];
  for (const { itemKey, operation } of changes) {
    if (operation.kind === 'put' && operation.incarnation !== candidateOf(items.lookup(itemKey))?.incarnation)
      created.push(operation.incarnation);
  }
  const { session, sequence, statement, writeCount, result, owesWitnesses } = retry;
  return { session, sequence, statement, writeCount, result, created, owesWitnesses };
}
