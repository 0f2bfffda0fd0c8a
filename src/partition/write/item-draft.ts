/** What a transaction hands to the partition when it commits; see transaction.ts for the terms. */
import type { Dot } from '../../causality/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { PathEdit } from '../../resource/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { StatementRecord } from '../codec/retry-record.ts';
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
}
