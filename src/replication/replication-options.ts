import type { Origin, PeerClocks, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { PartitionTable } from '../partition/index.ts';
import type { Network, Runtime } from '../runtime/index.ts';
import type { Levels } from './consistency/levels.ts';
import type { FeedOptions } from './pull/feed.ts';
import type { JointDeliveryOptions } from './pull/joint-delivery.ts';
import type { Member, PullLinkOptions } from './pull/pull-link.ts';
import type { WritePacer } from './write-pacer.ts';

export interface ReplicationOptions extends Pick<JointDeliveryOptions, 'partitionsOf'> {
  /** Absent where the account has one shard. */
  readonly otherShards?: Pick<JointDeliveryOptions, 'isHeldElsewhere' | 'onAdvance'> | undefined;
  readonly runtime: Runtime;
  readonly network: Network;
  /** The account's id. Regions of different accounts refuse each other's sessions. */
  readonly account: string;
  /**
   * The membership epoch. A position report is valid only in its epoch (see StabilityTracker), so sessions
   * end when the epoch changes, and two regions replicate only while they know the same one.
   */
  readonly epoch: () => number;
  readonly self: { readonly region: string; readonly origin: Origin };
  /** Where to listen for pullers, as `Network.listen` takes it. */
  readonly listenAddress: string;
  /** All regions of the account, with or without this one. Call `membersChanged` when the answer changes. */
  readonly members: () => readonly Member[];
  /**
   * The names of the members to replicate with directly; by default all. If one of them is unreachable, all
   * members are tried. Call `membersChanged` when the answer changes.
   */
  readonly neighbours?: () => ReadonlySet<string>;
  /** Origins of removed or wiped regions, whose entries may not have reached every region yet. */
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
  /** Receives the readings of the other regions' wall clocks. */
  readonly clocks?: PeerClocks;
  /** This region's part in the account's consistency level. It receives the other regions' positions. */
  readonly levels: Levels;
  /** Learns how far the other regions lag behind this region's writes. */
  readonly pacer?: Pick<WritePacer, 'confirmed' | 'dropped'>;
  /** Called when a member is known to have durably applied `vector`. Clone the vector to retain it. */
  readonly onReport?: (partition: PartitionNumber, origin: Origin, vector: VersionVector) => void;
  /**
   * Called when a partition cannot read its log or receive entries. Replication keeps retrying; repairing the
   * node is up to the caller.
   */
  readonly onFailure: (error: unknown) => void;
}
