import type { Dot, Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Position } from '../codec/record.ts';
import { Positions } from './positions.ts';
import { Waiters, type Waiting } from './waiters.ts';

/**
 * The error of a write whose append was under way when its partition ended for `reason`. The entry may be
 * durable, so the write must not get an error after which callers repeat it.
 */
export function interruptedAppend(reason: DatabaseError): DatabaseError {
  if (reason.code === 'OwnerNotFound') return reason;
  return new DatabaseError('RequestTimeout', `${reason.message} Whether the write took effect is unknown.`, {
    cause: reason,
  });
}

/**
 * Tracks how far a partition's log is durable, the entries in flight after that, and the callers that wait.
 */
export class DurableLog {
  /** The durable writes. Mutated in place; clone it to retain it. */
  readonly vector: VersionVector;
  readonly positions: Positions;
  #lsn: Lsn;
  #ownItemWrites = 0;
  readonly #inFlight: { lsn: Lsn; origin: Origin; n: number; ownItemWrites: number }[] = [];
  readonly #waiters = new Waiters();

  constructor({ lsn, vector }: Pick<Position, 'lsn' | 'vector'>) {
    this.#lsn = lsn;
    this.vector = vector.clone();
    this.positions = new Positions(lsn, vector);
  }

  /** The LSN of the last durable entry. */
  get lsn(): Lsn {
    return this.#lsn;
  }

  /** See ReplicatedPartition. */
  get ownItemWrites(): number {
    return this.#ownItemWrites;
  }

  /** Registers an entry that is in flight. */
  begin(lsn: Lsn, { origin, n }: Dot): void {
    this.#inFlight.push({ lsn, origin, n, ownItemWrites: 0 });
  }

  /** Counts a put or delete of this region once the newest entry in flight is durable. */
  noteOwnItemWrite(): void {
    const entry = this.#inFlight.at(-1);
    if (entry !== undefined) entry.ownItemWrites++;
  }

  /** Records that the log is durable up to `lsn`, and wakes the waiters. */
  reach(lsn: Lsn): void {
    if (lsn <= this.#lsn) return;
    this.#lsn = lsn;
    let done = 0;
    for (const entry of this.#inFlight) {
      if (entry.lsn > lsn) break;
      this.vector.advance(entry.origin, entry.n);
      this.positions.note(entry.lsn, this.vector);
      this.#ownItemWrites += entry.ownItemWrites;
      done++;
    }
    this.#inFlight.splice(0, done);
    this.#waiters.wake();
  }

  /** Resolves once everything up to `lsn` is durable; undefined when it already is. */
  settled(lsn: Lsn): Promise<void> | undefined {
    return lsn <= this.#lsn ? undefined : this.#waiters.wait(() => lsn <= this.#lsn).promise;
  }

  /** Resolves once `demand` is durable; undefined when it already is. */
  covering(demand: VersionVector): Waiting | undefined {
    return this.vector.coversAll(demand)
      ? undefined
      : this.#waiters.wait(() => this.vector.coversAll(demand));
  }

  /** Rejects all current and future waiters with `reason`. */
  fail(reason: DatabaseError): void {
    this.#waiters.fail(reason);
  }

  /** An LSN up to which `vector` certainly covers every entry. */
  coveredLsn(vector: VersionVector): Lsn {
    return vector.coversAll(this.vector) ? this.#lsn : this.positions.coveredBy(vector);
  }
}
