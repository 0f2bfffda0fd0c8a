/** What shards ask each other to find the outcome of a prepared transaction; see commit-recovery.ts. */
import type { Directory } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { CommitDecision, Participant, Vote } from '../../partition/index.ts';

export interface VoteQuestion {
  readonly kind: 'vote';
  readonly id: string;
  readonly preparer: Origin;
  readonly participant: Participant;
}

export type VoteAnswer =
  /** At Strong, a vote is final only once a failover can no longer fence it. */
  | { readonly vote: Vote; readonly isFinal: boolean }
  | { readonly decision: CommitDecision }
  /** The shard has aborted the transaction, or has not prepared it and never will. */
  | 'never';

export interface VoteLinks {
  /** The whole account. */
  readonly account: Pick<Directory, 'state'>;
  /** Reaches the leader of a region's copy of a shard, also if it serves no clients. Never rejects. */
  ask(region: string, shard: number, question: VoteQuestion): Promise<VoteAnswer | undefined>;
}
