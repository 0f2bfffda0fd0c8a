/**
 * Finishes the transactions whose coordinator has failed. A transaction is committed exactly if every shard
 * has durably prepared it, so a shard finds the outcome by asking the others. A shard that has not prepared
 * it promises, by its answer, that it never will.
 *
 * The *transaction coordinator* is the caller that runs the two-phase commit across shards; it keeps no log.
 * A shard's *vote* is its logged promise to commit, and proposes a place in the global order of commits. The
 * *commit decision* is the highest proposal. At Strong, a failover can still cancel (*fence*) a vote that the
 * quorum of regions does not hold yet, so only *final* votes decide.
 */

import { type AccountState, isSealed, mustTakeOver, shardState, takesWrites } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import { type Participant, type PartitionReader, preparerOf, type Vote } from '../../partition/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { VoteAnswer, VoteQuestion } from '../links/votes.ts';
import type { FinishRequest } from '../transaction-operations.ts';
import { decisionOf } from './cross-shard-commit.ts';
import type { OpenTransactions } from './open-transactions.ts';
import { partitionsOfPart, shardsOfPart } from './part-places.ts';
import type { PreparedTransaction, PreparedTransactions } from './prepared-transactions.ts';

/** How long a shard waits for the coordinator. */
const COORDINATOR_MS = 1_000;
const TICK_MS = 200;

/**
 * `dropped`: the container is gone. `lost`: a forced failover has replaced the shard's copy in this region.
 */
type Finding = VoteAnswer | 'dropped' | 'lost' | undefined;

type Options = Pick<
  EngineOptions,
  'runtime' | 'region' | 'origin' | 'directory' | 'host' | 'gate' | 'shardLinks' | 'warn' | 'onFailed'
> & {
  readonly prepared: PreparedTransactions;
  readonly transactions: Pick<OpenTransactions, 'end' | 'logging'>;
};

export class CommitRecovery {
  readonly #options: Options;
  readonly #asking = new WeakSet<PreparedTransaction>();
  #cancelTick: Cancel | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Looks after the prepared transactions until none is left. */
  watch(): void {
    this.#cancelTick ??= this.#options.runtime.after(TICK_MS, () => {
      this.#cancelTick = undefined;
      this.recoverOverdue();
    });
  }

  /** Asks about each transaction that has waited too long for its coordinator, or has none. */
  recoverOverdue(): void {
    const { runtime, prepared } = this.#options;
    prepared.follow();
    for (const transaction of prepared.all)
      if (runtime.monotonicMs() - transaction.sinceMs >= COORDINATOR_MS) this.recover(transaction);
  }

  stop(): void {
    this.#cancelTick?.();
  }

  /** Asks the other shards once. */
  recover(transaction: PreparedTransaction): void {
    if (transaction.outcome !== undefined || this.#asking.has(transaction)) return;
    this.#asking.add(transaction);
    const { id, participants } = transaction.record;
    const preparer = preparerOf(transaction.record);
    Promise.all(participants.map((participant) => this.#ask({ kind: 'vote', id, preparer, participant })))
      .then((findings) => {
        this.#asking.delete(transaction);
        const { prepared } = this.#options;
        const outcome = prepared.get(id) === transaction ? this.#outcomeOf(transaction, findings) : undefined;
        if (outcome !== undefined) prepared.decide(transaction, outcome);
      })
      .catch(this.#options.onFailed);
  }

  /** Undefined if this shard cannot tell at present. */
  async answer({ id, preparer, participant }: VoteQuestion): Promise<VoteAnswer | undefined> {
    const { directory, host, transactions } = this.#options;
    const [number] = partitionsOfPart(directory.state, host, participant) ?? [];
    const partition = number === undefined ? undefined : host.get(number);
    if (partition === undefined || partition.isEnded || partition.rollback.isDue) return undefined;
    if (isSealed(directory.state, partition.number)) return undefined;
    const { twoPhase, lsn } = partition.applied;
    const decision = twoPhase.committed.find((one) => one.id === id);
    if (decision !== undefined) return { decision: { order: decision.order, parts: decision.parts } };
    const vote = twoPhase.prepared.find((one) => one.id === id)?.vote;
    if (vote === undefined && !this.#knowsAllOf(preparer, partition)) return undefined;
    // A large prepare outlasts the other shards' patience in every attempt, so it must not be aborted.
    if (vote === undefined && transactions.logging(id) !== undefined) return undefined;
    // Only an open transaction can be prepared.
    if (vote === undefined) transactions.end(id);
    await partition.settled(lsn);
    return vote === undefined ? 'never' : { vote, isFinal: this.#isFinal(vote, participant, partition) };
  }

  /**
   * For a coordinator whose decision comes late, as after a move: the partition may have forgotten the
   * commit. With all votes final, only a forced failover or a deletion could have aborted a finished part.
   */
  hasCommitted(
    partition: PartitionReader,
    { transaction: id, outcome, isTentative }: FinishRequest,
  ): boolean {
    if (partition.applied.twoPhase.committed.some((one) => one.id === id)) return true;
    if (typeof outcome !== 'object' || isTentative) return false;
    const { directory, host, origin, shardLinks } = this.#options;
    const { state } = shardLinks?.account ?? directory;
    if (state.shards?.some(({ phases }) => phases[origin] !== undefined)) return false;
    if (outcome.parts.some((part) => part.origin !== origin || !shardsOfPart(state, part)?.length))
      return false;
    return outcome.parts.some(
      (part) =>
        partitionsOfPart(directory.state, host, part)?.includes(partition.number) &&
        !partition.prepared.isFenced(part) &&
        partition.prepared.hasFinished({ ...part, id }),
    );
  }

  /** Whether the partition has every prepare entry of the origin that will ever take effect. */
  #knowsAllOf(preparer: Origin, { prepared }: PartitionReader): boolean {
    const { directory, region, origin, gate } = this.#options;
    const { state } = directory;
    const isOnlyWriter = gate.kind === 'strong' && takesWrites(state, region) && !mustTakeOver(state, origin);
    return isOnlyWriter || prepared.speaksFor(preparer);
  }

  #isFinal({ parts }: Vote, { family, first }: Participant, { number }: PartitionReader): boolean {
    const { gate } = this.#options;
    const own = parts.find((part) => part.family === family && part.first <= first && first <= part.last);
    return gate.kind !== 'strong' || (own !== undefined && gate.committedHere(number)?.covers(own) === true);
  }

  /** Asks this region's copy of the shard, and at Strong then the shard's write region. */
  async #ask(question: VoteQuestion): Promise<Finding> {
    const { region, directory, gate, shardLinks } = this.#options;
    // A restore gives an account one shard.
    const { state } = shardLinks?.account ?? directory;
    const shards = shardsOfPart(state, question.participant);
    const [shard] = shards ?? [];
    if (shard === undefined) return shards && 'dropped';
    const isOwn = shard === (directory.state.shard ?? 0);
    const answer = await (isOwn
      ? this.answer(question).catch(() => undefined)
      : shardLinks?.ask(region, shard, question));
    const isFinal = typeof answer === 'object' && 'vote' in answer ? answer.isFinal : answer !== undefined;
    if (isFinal) return answer;
    if (gate.kind !== 'strong') return this.#isReplaced(state, shard) ? 'lost' : undefined;
    const writer = shardState(state, shard).regions[0]?.name ?? region;
    return (writer === region ? undefined : await shardLinks?.ask(writer, shard, question)) ?? answer;
  }

  /** Whether this region is offline in that shard, but not in this one. */
  #isReplaced({ shards }: AccountState, shard: number): boolean {
    const { origin, directory } = this.#options;
    const isOffline = (number: number): boolean => shards?.[number]?.phases[origin] === 'offline';
    return isOffline(shard) && !isOffline(directory.state.shard ?? 0);
  }

  /** Undefined if the findings leave it open. */
  #outcomeOf(transaction: PreparedTransaction, findings: readonly Finding[]): PreparedTransaction['outcome'] {
    const { prepared } = this.#options;
    const { participants } = transaction.record;
    const votes = new Map<number, Extract<VoteAnswer, { vote: Vote }>>();
    for (const [at, finding] of findings.entries()) {
      if (typeof finding !== 'object') continue;
      if ('decision' in finding) return finding.decision;
      const { shard } = participants[at] as Participant;
      if (votes.get(shard)?.isFinal !== true) votes.set(shard, finding);
    }
    if (findings.includes('never')) return 'abort';
    const decision = decisionOf([...votes.values()].map(({ vote }) => vote));
    // At Strong, other regions may need a commit with a lower order before they can confirm a vote.
    prepared.raise(transaction, decision.order);
    if (participants.every(({ shard }) => votes.get(shard)?.isFinal)) return decision;
    // A shard that has not answered may have committed.
    if (findings.includes(undefined) || participants.every(({ shard }) => votes.has(shard))) return undefined;
    if (findings.includes('lost')) this.#reportLoss(transaction);
    return 'abort';
  }

  #reportLoss({ record, parts }: PreparedTransaction): void {
    for (const { partition } of parts) partition.items.losses.report('failover', undefined, undefined);
    this.#options.warn?.(
      `region ${this.#options.region}: aborted the unacknowledged transaction ${record.id}, because a ` +
        'forced failover replaced one of its shards; that shard may bring its part back when it returns',
    );
  }
}
