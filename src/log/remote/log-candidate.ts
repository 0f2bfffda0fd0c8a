/**
 * Leader election for a log in PostgreSQL or etcd (a *stream*).
 *
 * The stream has one *stream head* record, which its leader replaces with every commit and heartbeat, raising
 * `seq`. A candidate polls that record. If it stays unchanged for `silenceMs`, the leader's lease has ended,
 * and the candidate *claims* the stream: it swaps in a head with the next `term` and a random `claim` id. All
 * later commits of the old leader then fail their compare-and-swap.
 *
 * It claims no stream that lacks an acknowledged commit which it or another node knows of; see
 * known-positions.ts.
 */
import { assert } from '../../base/index.ts';
import { KnownPositions, type LogKnowledge, type LogWitness, lackedBy } from './known-positions.ts';
import { EMPTY_GROUP, LogEngineError, type StreamHead } from './log-engine.ts';
import { RemoteLog, type RemoteLogOptions } from './remote-log.ts';

export interface LogCandidateOptions extends Omit<RemoteLogOptions, 'witness'> {
  /** This node's address. */
  readonly owner: string;
  /** How long a leader must have been silent: `leaseMs`, plus the most that clocks drift. */
  readonly silenceMs: number;
}

/** While a stream lacks commits, a candidate tells the other nodes this often. */
const REMIND_MS = 2_000;

/** Watches a stream, and claims it when its leader's lease must have ended. */
export class LogCandidate {
  readonly #options: LogCandidateOptions;
  /** `consulting` ends when the other nodes have been asked about this head. */
  #seen: { readonly head: StreamHead; readonly sinceMs: number; consulting?: Promise<void> } | undefined;
  #ownClaim: string | undefined;
  #takenFrom: string | undefined;
  #log: RemoteLog | undefined;
  /** For a candidate outside a cluster's node, such as that of a command. */
  readonly #alone: LogWitness = { known: new KnownPositions(), consult: async () => undefined };
  #remindedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: LogCandidateOptions) {
    this.#options = options;
  }

  /** The leader's address at the last poll. */
  get leader(): string | undefined {
    return this.#seen?.head.owner || undefined;
  }

  /** The leader whose silence caused this node's last claim; undefined if the stream had been released. */
  get takenFrom(): string | undefined {
    return this.#takenFrom;
  }

  /**
   * Returns the log if this node now leads. `mayClaim` gets the milliseconds for which the stream has been
   * free. Call it repeatedly, but only after the log of the previous term was closed.
   * @throws LogEngineError, also while the stream lacks acknowledged commits.
   */
  async poll(
    mayClaim: (vacantMs: number) => boolean = () => true,
    witness = this.#alone,
  ): Promise<RemoteLog | undefined> {
    const { runtime, engine, silenceMs } = this.#options;
    assert(this.#log?.holdsLease() !== true, 'a leader ends its term before it campaigns again');
    this.#log = undefined;
    // A position that arrives during the read may be newer than the head, without any loss.
    const knowledge = this.#seen && witness.known.of(this.#seen.head.identity);
    const head = await engine.peek();
    // A recreated stream has another identity. Its users detect and handle that themselves.
    if (knowledge?.identity === head.identity) this.#checkNothingLost(head, knowledge, witness);
    const nowMs = runtime.monotonicMs();
    const previous = this.#seen?.head;
    // A leader sends a group only after the one before was acknowledged.
    if (previous?.claim === head.claim && previous.seq < head.seq) witness.known.noteAcknowledged(previous);
    if (
      this.#seen?.head.claim !== head.claim ||
      this.#seen.head.seq !== head.seq ||
      previous?.identity !== head.identity
    )
      this.#seen = { head, sinceMs: nowMs };
    const isReleased = head.owner === '' || head.claim === this.#ownClaim;
    const vacantMs = nowMs - this.#seen.sinceMs - (isReleased ? 0 : silenceMs);
    // Asking early hides the wait for a node that hangs. A leader is never silent for half of its lease.
    if (vacantMs >= -silenceMs / 2) this.#seen.consulting ??= witness.consult(head);
    if (vacantMs < 0 || !mayClaim(vacantMs)) return undefined;
    await this.#seen.consulting;
    // The next poll tells whether the stream has moved on, or has lost commits.
    return lackedBy(head, witness.known.of(head.identity)) ? undefined : this.#claim(head, witness);
  }

  #checkNothingLost(head: StreamHead, knowledge: LogKnowledge, witness: LogWitness): void {
    const lacked = lackedBy(head, knowledge);
    if (lacked === undefined) return;
    witness.known.noteStale(head);
    const nowMs = this.#options.runtime.monotonicMs();
    if (nowMs - this.#remindedAtMs >= REMIND_MS) {
      this.#remindedAtMs = nowMs;
      witness.onLoss?.(witness.known.of(head.identity));
      void witness.consult(head);
    }
    throw new LogEngineError(
      `the log has lost acknowledged commits, up to number ${lacked.seq} of term ${lacked.term}: its ` +
        'database was restored, or an old primary leads again. No node serves it, even after a restart. ' +
        'For the next step, see docs/operating/cluster-failures.md#a-log-that-has-lost-commits',
    );
  }

  async #claim(head: StreamHead, witness: LogWitness): Promise<RemoteLog | undefined> {
    const { runtime, engine, owner } = this.#options;
    const claim = runtime.uuid();
    if (head.claim !== this.#ownClaim) this.#takenFrom = head.owner || undefined;
    this.#ownClaim = claim;
    const next = { ...head, term: head.term + 1, seq: head.seq + 1, claim, owner };
    if (!(await engine.swap(head, next, EMPTY_GROUP))) return undefined;
    // Tails are read only now: the claim's quorum covers every group before it.
    const snapshot = await engine.snapshot();
    if (snapshot.head.claim !== claim) return undefined;
    assert(snapshot.head.term === next.term, 'a claim has one term');
    assert(snapshot.head.seq === next.seq, 'only the claimant writes under its claim');
    witness.known.noteAcknowledged(next);
    this.#seen = { head: next, sinceMs: runtime.monotonicMs() };
    this.#log = new RemoteLog({ ...this.#options, witness }, snapshot);
    await this.#log.flush();
    return this.#log;
  }
}
