/** What a transaction keeps of each item, and hands over when it commits; see transaction.ts. */
import type { Dot } from '../../causality/index.ts';
import type { ComputedAhead, Incarnation, StoredPut } from '../../merge/index.ts';
import type { Instruction, PathEdit } from '../../resource/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { StatementRecord } from '../codec/retry-record.ts';
import type { KnownItem } from '../state/partition-items.ts';
import type { Guard, PutIntent, UpdateIntent } from './intent.ts';

/** Conflicts of one item to close (`settle`), or to hand to the conflicts feed (`refer`). */
export interface Verdict {
  readonly kind: 'settle' | 'refer';
  readonly conflicts: readonly Dot[];
}

/** A transaction's net effect on one item. */
export interface ItemDraft {
  readonly key: ItemKey;
  readonly before: HeldItem | undefined;
  /** Whether the existing incarnation is removed, even if a new one takes its place. */
  readonly endsOld: boolean;
  /** Whether that removal is an expiry, and not a delete. */
  readonly isExpiry: boolean;
  readonly put: StoredPut | undefined;
  /** The put as a patch of the previous version; undefined for a full write. */
  readonly edits: readonly PathEdit[] | undefined;
  /** The same patch as a program for replay. */
  readonly update: UpdateIntent | undefined;
  /** The decision on the item's conflicts, if any. */
  readonly verdict: Verdict | undefined;
  readonly statement?: StatementRecord | undefined;
  readonly guard?: Guard | undefined;
  readonly previousValues?: PutIntent['previousValues'];
  readonly ahead?: ComputedAhead | undefined;
}

/** An item that the transaction has read or written. Most fields become those of its `ItemDraft`. */
export interface Touched extends KnownItem {
  /** The visible version when the transaction first read the item. */
  initial: StoredPut | undefined;
  /** What the transaction sees now. */
  shown: StoredPut | undefined;
  endsOld: boolean;
  isExpiry: boolean;
  /** The item's number if this transaction creates it; undefined if it keeps the existing number. */
  created: Incarnation | undefined;
  intent: PutIntent | undefined;
  edits: readonly PathEdit[] | undefined;
  update: JoinedUpdate | undefined;
  verdict: Verdict | undefined;
  statement: StatementRecord | undefined;
  guard: Guard | undefined;
  /** Set by `planAhead` for a large item. */
  ahead: ComputedAhead | undefined;
}

type JoinedUpdate = UpdateIntent & { readonly program: { readonly instructions: Instruction[] } };

export function isUnchanged({ shown, intent }: Touched): boolean {
  return shown !== undefined && intent === undefined;
}

export function endOld(touched: Touched, isExpiry: boolean): void {
  touched.endsOld = true;
  touched.isExpiry = isExpiry;
}

/** Joins an item's updates into one. Undefined if the transaction also writes it whole or deletes it. */
export function joinedUpdate(
  { intent, update, endsOld, created }: Touched,
  next: UpdateIntent | undefined,
): JoinedUpdate | undefined {
  if (next === undefined || endsOld) return undefined;
  const { language, instructions } = next.program;
  if (intent === undefined) return { ...next, program: { language, instructions: [...instructions] } };
  if (update?.program.language !== language) return undefined;
  for (const instruction of instructions) update.program.instructions.push(instruction);
  return update.uniqueKey === next.uniqueKey || created !== undefined ? update : { program: update.program };
}

export function writtenBytes({ intent, shown }: Touched): number {
  return intent === undefined ? 0 : (shown?.body.length ?? 0);
}

export function untouched(before: HeldItem | undefined, initial: StoredPut | undefined): Touched {
  return {
    before,
    isOutdated: false,
    initial,
    shown: initial,
    endsOld: false,
    isExpiry: false,
    created: undefined,
    intent: undefined,
    edits: undefined,
    update: undefined,
    verdict: undefined,
    statement: undefined,
    guard: undefined,
    ahead: undefined,
  };
}

export function hasDraft({ intent, endsOld, verdict }: Touched): boolean {
  return intent !== undefined || endsOld || verdict !== undefined;
}

export function draftOf(key: ItemKey, touched: Touched): ItemDraft {
  const { before, endsOld, isExpiry, intent, shown, edits, update, verdict, statement, guard, ahead } =
    touched;
  const [put, previousValues] = [intent && shown, intent?.previousValues];
  return {
    key,
    before,
    endsOld,
    isExpiry,
    put,
    edits,
    update,
    verdict,
    statement,
    guard,
    previousValues,
    ahead,
  };
}

/** The work of one pass over a typical draft. */
export const DRAFT_WORK = 8_192;
