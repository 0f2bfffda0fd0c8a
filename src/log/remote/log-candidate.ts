/**
 * Leader election for a log in PostgreSQL or etcd (a *stream*).
 *
 * The stream has one *stream head* record, which its leader replaces with every commit and heartbeat, raising
 * `seq`. A candidate polls that record. If it stays unchanged for `silenceMs`, the leader's lease has ended,
 * and the candidate *claims* the stream: it swaps in a head with the next `term` and a random `claim` id. All
 * later commits of the old leader then fail their compare-and-swap.
 */
import { assert } from '../../base/index.ts';
import { EMPTY_GROUP, LogEngineError, type StreamHead } from './log-engine.ts';
import { RemoteLog, type RemoteLogOptions } from './remote-log.ts';

export interface LogCandidateOptions extends RemoteLogOptions {
  /** This node's address. */
  readonly owner: string;
  /** How long a leader must have been silent: `leaseMs`, plus the most that clocks drift. */
  readonly silenceMs: number;
}

/** Watches a stream, and claims it when its leader's lease must have ended. */
export class LogCandidate {
  readonly #options: LogCandidateOptions;
  #seen: { readonly head: StreamHead; readonly sinceMs: number } | undefined;
  #ownClaim: string | undefined;
  #log: RemoteLog | undefined;
  #acknowledgedSeq = 0;
  /** The last term in which this node led the stream. */
  #ownTerm = 0;

  constructor(options: LogCandidateOptions) {
    this.#options = options;
  }

  /** The leader's address at the last poll. */
  get leader(): string | undefined {
    return this.#seen?.head.owner || undefined;
  }

  /**
   * Returns the log if this node now leads. `mayClaim` gets the milliseconds for which the stream has been
   * free. Call it repeatedly, but only after the log of the previous term was closed.
   */
  async poll(mayClaim: (vacantMs: number) => boolean = () => true): Promise<RemoteLog | undefined> {
    const { runtime, engine, silenceMs } = this.#options;
    assert(this.#log?.holdsLease() !== true, 'a leader ends its term before it campaigns again');
    const head = await engine.peek();
    this.#checkNothingLost(head);
    const nowMs = runtime.monotonicMs();
    if (this.#seen?.head.claim !== head.claim || this.#seen.head.seq !== head.seq)
      this.#seen = { head, sinceMs: nowMs };
    const isReleased = head.owner === '' || head.claim === this.#ownClaim;
    const vacantMs = nowMs - this.#seen.sinceMs - (isReleased ? 0 : silenceMs);
    return vacantMs >= 0 && mayClaim(vacantMs) ? this.#claim(head) : undefined;
  }

  #checkNothingLost({ identity, term, seq, claim }: StreamHead): void {
    this.#acknowledgedSeq = Math.max(this.#acknowledgedSeq, this.#log?.position.seq ?? 0);
    this.#log = undefined;
    // A recreated stream is empty. Its users detect and handle that themselves.
    if (identity !== this.#seen?.head.identity) {
      this.#acknowledgedSeq = 0;
      this.#ownTerm = 0;
    }
    if (seq < this.#acknowledgedSeq || term < this.#ownTerm)
      throw new LogEngineError('the log has lost acknowledged commits: it was restored or wrongly promoted');
    // A leader sends a group only after the one before was acknowledged.
    const previous = this.#seen?.head;
    if (previous !== undefined && previous.seq < seq && previous.claim === claim)
      this.#acknowledgedSeq = Math.max(this.#acknowledgedSeq, previous.seq);
  }

  async #claim(head: StreamHead): Promise<RemoteLog | undefined> {
    const { runtime, engine, owner } = this.#options;
    const claim = runtime.uuid();
    this.#ownClaim = claim;
    const next = { ...head, term: head.term + 1, seq: head.seq + 1, claim, owner };
    if (!(await engine.swap(head, next, EMPTY_GROUP))) return undefined;
    // Tails are read only now: the claim's quorum covers every group before it.
    const snapshot = await engine.snapshot();
    if (snapshot.head.claim !== claim) return undefined;
    assert(snapshot.head.term === next.term, 'a claim has one term');
    assert(snapshot.head.seq === next.seq, 'only the claimant writes under its claim');
    this.#ownTerm = next.term;
    this.#seen = { head: next, sinceMs: runtime.monotonicMs() };
    this.#log = new RemoteLog(this.#options, snapshot);
    await this.#log.flush();
    return this.#log;
  }
}
