/**
 * Computes what one server would have made of an item, where the regions' writes do not merge to that:
 *
 * - Upserts by a unique key have each inserted an item. Their updates belong to one item.
 * - Two regions have executed one retried statement, a *repeat*. Only one attempt belongs to the item.
 *
 * Both edit a copy of the item's history, and replay it by the usual rule. One region logs this *revision* as
 * a compaction (replay/compaction.ts). So concurrent updates apply on top, and logging it twice does no harm.
 */
import { assert, stringifyJson } from '../base/index.ts';
import { type Dot, type HybridTime, sameDot, VersionVector } from '../causality/index.ts';
import { ANNOTATION, type Interpreters, type PathEdit, type UpdateProgram } from '../resource/index.ts';
import { beginCorrection, type Correction, rewriteOf, withoutCounted } from './correction.ts';
import { type DiscardCause, reportDiscards } from './discards.ts';
import { applyOperation, liveIncarnations } from './item.ts';
import { type ItemState, isDeleted, registerOf, visiblePut } from './item-state.ts';
import type { Delete, Incarnation } from './operation.ts';
import type { StoredPut } from './register.ts';
import { compactionOf } from './replay/compaction.ts';
import { derive } from './replay/derive.ts';
import { isInRun, joinHistories, placeOf, withoutUpdate } from './replay/history-edits.ts';
import { uniqueUpsertOf } from './unique/absorption.ts';
import { splitKeyedUpdates } from './unique/keyed-updates.ts';

/** One execution of a retryable statement. */
export interface Attempt {
  readonly itemKey: string;
  readonly dot: Dot;
  readonly time: HybridTime;
  /** The incarnation that it began, if it inserted an item. */
  readonly created: Incarnation | undefined;
}

/** Whether the attempt wrote to another partition. Its item key then has no id. */
export function isElsewhere({ itemKey }: Attempt): boolean {
  return itemKey.indexOf('/') === itemKey.length - 1;
}

/** Two concurrent executions of one statement. The client got no reply to the first. */
export interface Repeat {
  readonly first: Attempt;
  readonly retry: Attempt;
  /** The statement's operators, if regions replay them. */
  readonly program: UpdateProgram | undefined;
  /** Its increments, if regions merge it by path. */
  readonly increments: readonly PathEdit[];
}

export interface Revision {
  /** What to log; undefined if the item is right. An expiry leaves the item to a concurrent write. */
  readonly write: Correction | 'delete' | 'expire' | undefined;
  /** The writes that lose by it, and the repeats that it cannot undo. */
  readonly losses: readonly { readonly cause: DiscardCause; readonly dot: Dot }[];
}

interface KeyedItem {
  readonly key: string;
  readonly state: ItemState;
}

/** The revision of an item with its `duplicates`. Each repeat's first attempt wrote to one of them. */
export function revise(
  item: KeyedItem,
  duplicates: readonly KeyedItem[],
  repeats: readonly Repeat[],
  interpreters: Interpreters,
): Revision {
  const losses: Revision['losses'][number][] = [];
  const onDiscard = (cause: DiscardCause, dot: Dot) => void losses.push({ cause, dot });
  const items = [item, ...duplicates];
  const shown = visiblePut(item.state);
  const increments: PathEdit[] = [];
  let state = duplicates.length === 0 ? item.state : joinHistories(statesToJoin(item, duplicates), onDiscard);
  for (const repeat of repeats) {
    const { first, retry } = repeat;
    const isOneItem = items.some(({ key }) => key === retry.itemKey);
    if (!isOneItem && first.created !== undefined) {
      if (shown === undefined) continue;
      if (isOnlyWrite(state, first.dot)) return { write: 'expire', losses };
    }
    const deletion = missedDelete(state, repeat);
    if (deletion !== undefined) {
      const before = state;
      state = applyOperation(before, deletion, interpreters);
      reportDiscards(before, deletion, state, (cause, dot) => {
        if (!sameDot(dot, first.dot) && !sameDot(dot, retry.dot)) onDiscard(cause, dot);
      });
    } else if (isOneItem && repeat.program === undefined) increments.push(...repeat.increments);
    else {
      const surplus = surplusOf(state, repeat, isOneItem);
      if (surplus === 'irreversible') onDiscard('retry', first.dot);
      else if (surplus !== undefined) state = withoutUpdate(state, surplus, repeat.program);
    }
  }
  if (shown === undefined) return { write: undefined, losses };
  if (state === item.state) return { write: withoutCounted(state, increments), losses };
  const result = visiblePut(derive(state, interpreters, onDiscard));
  return { write: result === undefined ? 'delete' : replacementOf(shown, result), losses };
}

/** A losing insert brings only its keyed updates, unless no other item has a base to run them on. */
function statesToJoin(item: KeyedItem, duplicates: readonly KeyedItem[]): ItemState[] {
  const states = [item.state];
  for (const { state } of duplicates) {
    const { history } = splitKeyedUpdates(state).keyed;
    if (history === undefined || uniqueUpsertOf(state) !== undefined) states.push(state);
    else if (states.some((one) => registerOf(one).siblings.length > 0)) states.push({ ...state, history });
    else states.push({ ...state, history: { ...history, ...state.history, steps: history.steps } });
  }
  return states;
}

function isOnlyWrite(state: ItemState, dot: Dot): boolean {
  return [...registerOf(state).siblings, ...(state.history?.steps ?? [])].every((one) =>
    sameDot(one.dot, dot),
  );
}

/** Both attempts inserted the same item, so a delete that saw only one of them is meant for the other too. */
function missedDelete(state: ItemState, { first, retry }: Repeat): Delete | undefined {
  if (first.created === undefined || retry.created === undefined) return undefined;
  const incarnations = [first.created, retry.created].filter(
    (incarnation) => !isDeleted({ incarnation }, registerOf(state)),
  );
  return incarnations.length === 1 ? blindDelete(incarnations) : undefined;
}

/** Reports each write of the item as lost. */
export function reportAllWrites(state: ItemState, onLost: (dot: Dot) => void): void {
  reportDiscards(state, blindDelete(liveIncarnations(state)), state, (_cause, dot) => onLost(dot));
}

/** A delete that has seen no write. It is never logged: no region has its origin. */
function blindDelete(incarnations: readonly Incarnation[]): Delete {
  return { kind: 'delete', dot: { origin: 0, n: 1 }, context: new VersionVector(), time: 0, incarnations };
}

/** The attempt to leave out of replay; undefined if at most one of them still has an effect. */
function surplusOf(
  state: ItemState,
  { first, retry, program }: Repeat,
  isOneItem: boolean,
): Attempt | 'irreversible' | undefined {
  const firstPlace = placeOf(state, first.dot);
  // The updates that followed an inserting attempt need its item.
  const mayDropFirst = firstPlace === 'step' && first.created === undefined;
  if (!isOneItem)
    return mayDropFirst && (program !== undefined || !isInRun(state, first.dot)) ? first : 'irreversible';
  const retryPlace = placeOf(state, retry.dot);
  if (firstPlace === undefined || retryPlace === undefined) return undefined;
  if (retryPlace === 'step') return mayDropFirst ? first : retry;
  if (firstPlace === 'step') return first;
  return firstPlace === 'compaction' ? 'irreversible' : undefined;
}

/** The members that name an item. Only MongoDB upserts by a unique key. */
const IDENTITY = ['id', '_id', `_id${ANNOTATION}`];

/** The compaction that gives `shown` the content of `result`; undefined if it has that content. */
function replacementOf(shown: StoredPut, result: StoredPut): Correction | undefined {
  const membersOf = (put: StoredPut) => Object.entries(beginCorrection(put).item);
  const own = membersOf(shown).filter(([name]) => IDENTITY.includes(name));
  assert(own.length > 0, 'an item has an id');
  const members = [...own, ...membersOf(result).filter(([name]) => !IDENTITY.includes(name))];
  const isSameItem = result.incarnation === shown.incarnation;
  const text = isSameItem ? rewriteOf(result).text : stringifyJson(Object.fromEntries(members));
  const compaction = compactionOf(shown);
  return text === compaction.text ? undefined : { ...compaction, text, ttl: result.ttl, edits: undefined };
}
