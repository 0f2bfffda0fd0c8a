/**
 * Where a transaction belongs can turn out after its first statement. It then gets a transient error, and the
 * driver runs it again under the session's next number. `NextAttempts` keeps what that attempt must know.
 */
import type { ContainerPath } from '../../../engine/index.ts';

/** What the attempts of one transaction have found. */
export interface Advice {
  /** The collection of the first statement. A transaction that begins on another is no further attempt. */
  readonly first: ContainerPath;
  /** Begin in the region that decides this collection. */
  readonly decided?: ContainerPath | undefined;
  /** Begin once that region has the writes of these collections. */
  readonly awaited: readonly ContainerPath[];
}

interface Noted {
  readonly advice: Advice;
  readonly txnNumber: number;
  readonly notedMs: number;
}

/** A driver's `withTransaction` gives up after this time. */
const KEPT_MS = 120_000;

export class NextAttempts {
  readonly #bySession = new Map<string, Noted>();

  note(session: string, txnNumber: number, advice: Advice, notedMs: number): void {
    const known = this.#bySession.get(session);
    if (known !== undefined && known.txnNumber > txnNumber) return;
    const earlier = known?.txnNumber === txnNumber ? known.advice : undefined;
    const kept = earlier?.awaited.filter((path) => !advice.awaited.some((one) => isSame(one, path))) ?? [];
    const decided = advice.decided ?? earlier?.decided;
    const merged = { first: advice.first, decided, awaited: [...kept, ...advice.awaited] };
    this.#bySession.set(session, { advice: merged, txnNumber, notedMs });
  }

  /** The advice for a transaction that begins now, if it repeats the session's last one. */
  begin(session: string, txnNumber: number, first: ContainerPath): Advice | undefined {
    const known = this.#bySession.get(session);
    if (known === undefined || known.txnNumber > txnNumber) return undefined;
    this.#bySession.delete(session);
    if (txnNumber > known.txnNumber + 1 || !isSame(known.advice.first, first)) return undefined;
    this.#bySession.set(session, { ...known, txnNumber });
    return known.advice;
  }

  /** The collection whose decider the session's transaction has come to, if that is this region. */
  decidedOf(session: string, txnNumber: number): ContainerPath | undefined {
    const known = this.#bySession.get(session);
    return known?.txnNumber === txnNumber ? known.advice.decided : undefined;
  }

  /** Forgets the session's advice, and returns it. */
  take(session: string): Advice | undefined {
    const known = this.#bySession.get(session);
    this.#bySession.delete(session);
    return known?.advice;
  }

  expire(nowMs: number): void {
    for (const [session, { notedMs }] of this.#bySession)
      if (nowMs - notedMs > KEPT_MS) this.#bySession.delete(session);
  }
}

function isSame(one: ContainerPath, other: ContainerPath): boolean {
  return one.container === other.container && one.database === other.database;
}
