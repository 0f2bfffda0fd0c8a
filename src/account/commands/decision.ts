/**
 * Helpers for the rules of the account directory. A rule is a pure function from the account's state and a
 * command to a `Decision`. It changes nothing itself: the directory logs the decision's change, and applies
 * it.
 */
import { hybridTime } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { formatEtag } from '../../resource/index.ts';
import { own } from '../account-view.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { AccountState } from '../state.ts';

/** The change that a command makes, and its result. */
export interface Decision<R = unknown> {
  readonly change: AccountChange;
  readonly result: R;
}

/** The field that every change has: the next revision. */
export function step(state: AccountState): { readonly revision: number } {
  return { revision: state.revision + 1 };
}

/**
 * Returns the next identifier of a sequence, if it is within `max`.
 * @throws DatabaseError `Forbidden`
 */
export function allot(number: number, max: number): number {
  if (number <= max) return number;
  throw new DatabaseError(
    'Forbidden',
    `The account has used all ${max} identifiers for this kind of resource.`,
  );
}

/**
 * The etag and timestamp of a changed record. Revisions never repeat, so neither do etags. No region has
 * origin 0.
 */
export function stamp(state: AccountState, { timeMs }: { readonly timeMs: number }) {
  const etag = formatEtag({ origin: 0, n: state.revision + 1, time: hybridTime(timeMs) });
  return { etag, ts: Math.floor(timeMs / 1000) };
}

/** @throws DatabaseError `NotFound` */
export function find<T>(records: Readonly<Record<string, T>>, rid: string): T {
  const record = own(records, rid);
  if (record !== undefined) return record;
  throw new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
}

/** @throws DatabaseError `PreconditionFailed` */
export function checkMatch(record: { readonly etag: string }, ifMatch: string | undefined): void {
  if (ifMatch === undefined || ifMatch === '*' || ifMatch === record.etag) return;
  throw new DatabaseError('PreconditionFailed', 'One of the specified pre-condition is not met');
}

/** The error for a duplicate id. */
export function nameTaken(): DatabaseError {
  return new DatabaseError('Conflict', 'Resource with specified id or name already exists.');
}
