import type { Origin, PeerClocks, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { PartitionTable } from '../partition/index.ts';
import type { Network, Runtime } from '../runtime/index.ts';
import type { Levels } from './consistency/levels.ts';
import type { FeedOptions } from './pull/feed.ts';
import type { JointDeliveryOptions } from './pull/joint-delivery.ts';
import type { Member, PullLinkOptions } from './pull/pull-link.ts';

export interface ReplicationOptions extends Pick<JointDeliveryOptions, 'partitionsOf'> {
  readonly runtime: Runtime;
  readonly network: Network;
  /** Id of the account; regions of different accounts do not talk to each other. */
  readonly account: string;
  /**
   * The membership epoch. Reports count in the epoch in which they were made (see StabilityTracker), so
   * sessions end with it, and two regions that know different ones do not talk until both know the later.
   */
  readonly epoch: () => number;
  readonly self: { readonly region: string; readonly origin: Origin };
  /** Where to listen for pullers, as `Network.listen` takes it. */
  readonly listenAddress: string;
  /** All regions of the account, with or without this one. Call `membersChanged` when the answer changes. */
  readonly members: () => readonly Member[];
  /**
   * Names of the members to replicate with directly while all is well: all of them unless given. When one of
   * them cannot be reached, everybody is tried. Call `membersChanged` when the answer changes.
   */
  readonly neighbours?: () => ReadonlySet<string>;
  /** Origins whose homes are gone, but whose entries may not be everywhere yet. */
  readonly retired: () => readonly Origin[];
  readonly table: PartitionTable;
  readonly seeding?:
    | (Pick<FeedOptions, 'onTransfer'> &
        Pick<PullLinkOptions, 'onUnavailable'> &
        Pick<JointDeliveryOptions, 'onSkipping'> & {
          /** Whether the region applies parts of a transaction while another waits for a seed. */
          readonly skipsParts: () => boolean;
        })
    | undefined;
  /** Hears the other regions' wall clocks here. */
  readonly clocks?: PeerClocks;
  /** What this region does for the account's consistency level; it hears here what the others have. */
  readonly levels: Levels;
  /**
   * A member is now known to have applied `vector`, durably. The vector changes in place later; clone to
   * keep.
   */
  readonly onReport?: (partition: PartitionNumber, origin: Origin, vector: VersionVector) => void;
  /**
   * A partition could not read its log or receive. Replication goes on trying; the node should look after
   * itself.
   */
  readonly onFailure: (error: unknown) => void;
}
