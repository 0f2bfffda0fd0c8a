/** Finds the predecessors whose terms one command ends by force. */
import { own } from '../account-view.ts';
import type { AccountState, Term } from '../state.ts';
import { findRegion } from '../topology/region-roles.ts';
import { mayDepose } from './takeovers.ts';

export class Deposals {
  /** Whether a term has lost a predecessor, so that the command must begin a takeover. */
  hasAny = false;
  readonly #before: AccountState;
  readonly #after: AccountState;
  readonly #isForced: boolean;

  constructor(before: AccountState, after: AccountState, isForced: boolean) {
    this.#before = before;
    this.#after = after;
    this.#isForced = isForced;
  }

  /** `term` with its list of deposed predecessors. It follows or continues `former`, in `shards`. */
  mark(former: Term | undefined, term: Term, shards: readonly number[]): Term {
    const after = this.#after;
    if (term.predecessors.length === 0 || !mayDepose(after)) return term;
    const known = former?.deposed ?? [];
    const isNew = term.revision === after.revision;
    const isDeposed = (name: string): boolean =>
      known.includes(name) || isLost(after, name) || (this.#isForced && isNew && name !== term.region);
    const deposed = term.predecessors.filter(isDeposed);
    // A region that has lost only some shards still passes on the writes of the others.
    const losesShard = (name: string): boolean =>
      shards.some(
        (shard) => isOfflineIn(after, name, shard) && (isNew || !isOfflineIn(this.#before, name, shard)),
      );
    this.hasAny ||= deposed.some((name) => !known.includes(name)) || term.predecessors.some(losesShard);
    return deposed.length === (term.deposed?.length ?? 0) ? term : { ...term, deposed };
  }
}

function isLost(state: AccountState, name: string): boolean {
  const record = findRegion(state, name);
  return record === undefined || record.phase === 'offline' || own(state.absent ?? {}, name) === 'deposed';
}

function isOfflineIn(state: AccountState, name: string, shard: number): boolean {
  return state.shards?.[shard]?.phases[findRegion(state, name)?.origin ?? 0] === 'offline';
}
