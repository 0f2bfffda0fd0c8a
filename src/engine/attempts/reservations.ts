/**
 * Write locks on item keys and unique values, for transactions that stay open over several requests (decision
 * 133). They keep other writers from invalidating a transaction's writes before its commit.
 *
 * A transaction is the *owner* of its locks. They expire unless it renews them, or has *pinned* them for a
 * two-phase commit. A *plain* write, outside such a transaction, takes no locks: if it meets one, it waits
 * briefly and is refused with an error that its caller retries.
 *
 * Writes from other regions ignore the locks, and a restart loses them, so a commit still validates.
 */
import type { Transaction } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { overloaded } from '../requests/overload.ts';

const SWEEP_INTERVAL_MS = 20_000;
/**
 * A transaction's locks expire this long after its last write or renewal, in case its session has crashed.
 */
const LOCK_LEASE_MS = 6_000;
const WAIT_MS_MAX = 500;
const QUEUE_MS_MAX = 2_000;
const RETRY_AFTER_MS = 2;
/** A plain write from another process needs two round trips. */
const TURN_MS_MIN = 20;

/** The writes to one logical partition. */
export interface Claimant {
  readonly containerRid: string;
  readonly transaction: Pick<Transaction, 'epk' | 'taken'>;
}

interface Owner {
  readonly id: string;
  readonly sinceMs: number;
  untilMs: number;
  /** Whether a write that takes no locks had to wait for it. */
  hasDelayed: boolean;
  /** By logical partition. Once the owner has expired, others may have taken some of these. */
  readonly taken: Map<string, Set<string>>;
  readonly waiters: Set<() => void>;
}

const placeOf = ({ containerRid, transaction }: Claimant): string => `${containerRid} ${transaction.epk}`;

export class Reservations {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  /** By logical partition, then by key or unique value. */
  readonly #holders = new Map<string, Map<string, Owner>>();
  readonly #owners = new Map<string, Owner>();
  /** By logical partition: resolves when the turn of the delayed plain writes ends. */
  readonly #turns = new Map<string, Promise<void>>();
  #sweptMs = 0;

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'after'>) {
    this.#runtime = runtime;
  }

  get isEmpty(): boolean {
    return this.#holders.size === 0;
  }

  /** Whether anyone but `owner` has reserved a key or unique value of the writes. */
  blocks(claimants: readonly Claimant[], owner?: string): boolean {
    return this.#blockerOf(claimants, owner) !== undefined;
  }

  /**
   * Waits briefly for the owner that blocks the writes. Always rejects with an overload, and the caller
   * retries.
   */
  async refuse(claimants: readonly Claimant[], owner?: string): Promise<never> {
    const blocker = this.#blockerOf(claimants, owner);
    if (blocker !== undefined && owner === undefined) blocker.hasDelayed = true;
    if (blocker !== undefined) await this.#awaitRelease(blocker);
    throw overloaded('contention', RETRY_AFTER_MS);
  }

  /** Adds to a transaction's locks. Returns false, and never waits, if another owner blocks the writes. */
  lock(claimant: Claimant, transaction: string): boolean {
    const [place, names] = [placeOf(claimant), claimant.transaction.taken()];
    if (!this.isEmpty && this.#holderOf(place, names, transaction, this.#sweep()) !== undefined) return false;
    this.#take(transaction, place, names, LOCK_LEASE_MS);
    return true;
  }

  /**
   * Queues for a transaction's locks, and takes them. Plain writes take no locks, and would starve behind the
   * queue, so those that were delayed have a turn first.
   * @throws DatabaseError, an overload, if the locks stay taken.
   */
  async acquire(claimants: readonly Claimant[], transaction: string): Promise<void> {
    const endMs = this.#runtime.monotonicMs() + QUEUE_MS_MAX;
    for (;;) {
      await Promise.all(claimants.map((claimant) => this.#turns.get(placeOf(claimant))));
      const blocker = this.#blockerOf(claimants, transaction);
      if (blocker === undefined) break;
      if (this.#runtime.monotonicMs() >= endMs) throw overloaded('contention', RETRY_AFTER_MS);
      await this.#awaitRelease(blocker);
    }
    for (const claimant of claimants) this.lock(claimant, transaction);
  }

  /** Locks for a prepared transaction, until `end`. It takes the keys from any other owner. */
  pin(claimant: Claimant, id: string): void {
    this.#take(id, placeOf(claimant), claimant.transaction.taken(), Infinity);
  }

  renew(transaction: string): void {
    const owner = this.#owners.get(transaction);
    if (owner !== undefined) owner.untilMs = this.#runtime.monotonicMs() + LOCK_LEASE_MS;
  }

  /** Releases all that the owner holds. */
  end(id: string): void {
    const owner = this.#owners.get(id);
    if (owner === undefined) return;
    if (owner.hasDelayed) this.#giveTurn(owner);
    for (const [place, names] of owner.taken) {
      const holders = this.#holders.get(place);
      for (const name of names) if (holders?.get(name) === owner) holders.delete(name);
      if (holders?.size === 0) this.#holders.delete(place);
    }
    this.#owners.delete(id);
    for (const wake of owner.waiters) wake();
  }

  #awaitRelease({ waiters }: Owner): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        waiters.delete(wake);
        resolve();
      };
      const cancel = this.#runtime.after(WAIT_MS_MAX, wake);
      waiters.add(wake);
    });
  }

  /** The turn lasts about as long as the owner held its locks. */
  #giveTurn({ sinceMs, taken }: Owner): void {
    const places = [...taken.keys()];
    const turnMs = Math.min(WAIT_MS_MAX, TURN_MS_MIN + this.#runtime.monotonicMs() - sinceMs);
    const turn = new Promise<void>((resolve) =>
      this.#runtime.after(turnMs, () => {
        for (const place of places) if (this.#turns.get(place) === turn) this.#turns.delete(place);
        resolve();
      }),
    );
    for (const place of places) this.#turns.set(place, turn);
  }

  #blockerOf(claimants: readonly Claimant[], id: string | undefined): Owner | undefined {
    if (this.isEmpty) return undefined;
    const nowMs = this.#sweep();
    for (const claimant of claimants) {
      const place = placeOf(claimant);
      const holder =
        this.#holders.has(place) && this.#holderOf(place, claimant.transaction.taken(), id, nowMs);
      if (holder) return holder;
    }
    return undefined;
  }

  /** An owner other than `id` that holds one of the names. */
  #holderOf(
    place: string,
    names: readonly string[],
    id: string | undefined,
    nowMs: number,
  ): Owner | undefined {
    const holders = this.#holders.get(place);
    for (const name of names) {
      const holder = holders?.get(name);
      if (holder !== undefined && holder.id !== id && holder.untilMs > nowMs) return holder;
    }
    return undefined;
  }

  #take(id: string, place: string, names: readonly string[], forMs: number): void {
    if (names.length === 0) return;
    const owner = this.#owners.get(id) ?? {
      id,
      sinceMs: this.#runtime.monotonicMs(),
      untilMs: 0,
      hasDelayed: false,
      taken: new Map(),
      waiters: new Set(),
    };
    const [holders, taken] = [this.#holders.get(place) ?? new Map(), owner.taken.get(place) ?? new Set()];
    for (const name of names) {
      holders.set(name, owner);
      taken.add(name);
    }
    owner.untilMs = Math.max(owner.untilMs, this.#runtime.monotonicMs() + forMs);
    owner.taken.set(place, taken);
    this.#holders.set(place, holders);
    this.#owners.set(owner.id, owner);
  }

  /** Removes expired owners, at most once in `SWEEP_INTERVAL_MS`. Returns the current time. */
  #sweep(): number {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#sweptMs < SWEEP_INTERVAL_MS) return nowMs;
    this.#sweptMs = nowMs;
    for (const { id, untilMs } of this.#owners.values()) if (untilMs <= nowMs) this.end(id);
    return nowMs;
  }
}
