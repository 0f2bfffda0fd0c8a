/**
 * Lets only one attempt of a retried command write (decision 132).
 *
 * A client that has lost a reply sends its command again, with the same session and `sequence` number. The
 * first attempt may still be running on another node. If the command is "update any one match", the two could
 * choose items in different partitions, and neither would see the other's record of the write. So each
 * attempt first *claims* the command in all shards with a number of its own. A shard accepts writes only with
 * the highest claim that it has seen.
 */
import type { RetryKey } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** Forgetting a claim is safe: no attempt can write without one, so the attempt claims again. */
const RETENTION_MS = 60_000;

interface Claim {
  readonly sequence: number;
  readonly highest: number;
  readonly madeMs: number;
}

export class AttemptClaims {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  /** By session, oldest first. */
  readonly #claims = new Map<string, Claim>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** Returns the command's highest claim; Infinity if the session has gone on to a later command. */
  make({ session, sequence }: RetryKey, claim: number): number {
    const madeMs = this.#runtime.monotonicMs();
    for (const [id, one] of this.#claims) {
      if (madeMs - one.madeMs <= RETENTION_MS) break;
      this.#claims.delete(id);
    }
    const known = this.#claims.get(session);
    if (known !== undefined && known.sequence > sequence) return Number.POSITIVE_INFINITY;
    const highest = known?.sequence === sequence ? Math.max(known.highest, claim) : claim;
    this.#claims.delete(session);
    this.#claims.set(session, { sequence, highest, madeMs });
    return highest;
  }

  isHighest({ session, sequence }: RetryKey, claim: number): boolean {
    const known = this.#claims.get(session);
    return known?.sequence === sequence && known.highest === claim;
  }
}
