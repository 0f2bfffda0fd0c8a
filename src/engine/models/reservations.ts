/**
 * Keeps the keys and unique values of checked writes free until their commit (decision 139). Reservations
 * live in a shard's memory: a move copies them, and a takeover loses them.
 */
import type { Transaction } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { overloaded } from '../requests/overload.ts';

/** A reservation that is neither used nor released expires after this time. */
export const RESERVATION_MS = 20_000;
const WAIT_MS_MAX = 500;
const POLL_MS = 2;

/** The writes to one logical partition. */
export interface Claimant {
  readonly containerRid: string;
  readonly transaction: Pick<Transaction, 'epk' | 'taken'>;
}

interface Reservation {
  readonly owner: string;
  readonly taken: readonly string[];
  readonly untilMs: number;
}

/** By logical partition, with `untilMs` counted from the time of the copy. */
export type ReservationCopy = readonly (readonly [string, Reservation])[];

const nameOf = ({ containerRid, transaction }: Claimant): string => `${containerRid} ${transaction.epk}`;

export class Reservations {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  /** By logical partition, then by owner. */
  readonly #held = new Map<string, Map<string, Reservation>>();
  #sweptMs = 0;

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'after'>) {
    this.#runtime = runtime;
  }

  get isEmpty(): boolean {
    return this.#held.size === 0;
  }

  /** Whether anyone but `owner` has reserved a key or unique value of the writes. */
  blocks(claimants: readonly Claimant[], owner?: string): boolean {
    if (this.isEmpty) return false;
    const nowMs = this.#sweep();
    return claimants.some((claimant) => {
      const held = this.#held.get(nameOf(claimant));
      if (held === undefined) return false;
      const taken = new Set(claimant.transaction.taken());
      return [...held.values()].some(
        (one) => one.owner !== owner && one.untilMs > nowMs && one.taken.some((name) => taken.has(name)),
      );
    });
  }

  /**
   * Waits briefly while the writes are blocked. Always rejects with an overload error, and the caller
   * retries.
   */
  async refuse(claimants: readonly Claimant[], owner?: string): Promise<never> {
    const endMs = this.#runtime.monotonicMs() + WAIT_MS_MAX;
    while (this.blocks(claimants, owner) && this.#runtime.monotonicMs() < endMs)
      await new Promise<void>((resolve) => this.#runtime.after(POLL_MS, resolve));
    throw overloaded('contention', POLL_MS);
  }

  /**
   * Replaces the owner's reservations in these logical partitions. It never waits for another owner, which
   * could deadlock across shards.
   * @throws DatabaseError, an overload, if another owner blocks the writes.
   */
  make(claimants: readonly Claimant[], owner: string): void {
    if (this.blocks(claimants, owner)) throw overloaded('contention', POLL_MS);
    const untilMs = this.#runtime.monotonicMs() + RESERVATION_MS;
    for (const claimant of claimants) {
      const taken = claimant.transaction.taken();
      if (taken.length > 0) this.#put(nameOf(claimant), { owner, taken, untilMs });
      else this.#delete(nameOf(claimant), owner);
    }
  }

  end(claimants: readonly Claimant[], owner: string): void {
    if (!this.isEmpty) for (const claimant of claimants) this.#delete(nameOf(claimant), owner);
  }

  copy(): ReservationCopy {
    const nowMs = this.#runtime.monotonicMs();
    return [...this.#held].flatMap(([name, held]) =>
      [...held.values()].map((one) => [name, { ...one, untilMs: one.untilMs - nowMs }] as const),
    );
  }

  adopt(copy: ReservationCopy): void {
    const nowMs = this.#runtime.monotonicMs();
    for (const [name, one] of copy) this.#put(name, { ...one, untilMs: one.untilMs + nowMs });
  }

  #put(name: string, reservation: Reservation): void {
    const held = this.#held.get(name) ?? new Map<string, Reservation>();
    this.#held.set(name, held.set(reservation.owner, reservation));
  }

  #delete(name: string, owner: string): void {
    const held = this.#held.get(name);
    if (held?.delete(owner) && held.size === 0) this.#held.delete(name);
  }

  /** Removes expired reservations, at most once in `RESERVATION_MS`. Returns the current time. */
  #sweep(): number {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#sweptMs < RESERVATION_MS) return nowMs;
    this.#sweptMs = nowMs;
    for (const [name, held] of this.#held)
      for (const { owner, untilMs } of held.values()) if (untilMs <= nowMs) this.#delete(name, owner);
    return nowMs;
  }
}
