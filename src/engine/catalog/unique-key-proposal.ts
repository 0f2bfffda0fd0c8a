/** A new unique key is checked against this region's items, and enforced, before the account gets it. */
import type { ContainerRecord, Directory, PartitionRecord } from '../../account/index.ts';
import { isInShard } from '../../account/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';
import type { ModelUniqueKey } from '../../resource/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { ContainerPath } from '../engine.ts';
import { ownRecords } from '../feeds/feed-sources.ts';
import type { Containers } from './containers.ts';
import { type RegionPartitions, throughSplits } from './region-partitions.ts';

/** A shard withdraws a proposal that its router has not renewed for this long. */
export const PROPOSAL_MS = 30_000;

interface ProposalOptions {
  readonly directory: Pick<Directory, 'state'>;
  readonly containers: Containers;
}

/** Unique keys that some partitions of one shard enforce. */
class Proposal {
  /** Partitions tell proposals apart by identity. */
  readonly #keys: readonly ModelUniqueKey[];
  readonly #asked = new Set<PartitionWriter>();
  #isWithdrawn = false;

  constructor(keys: readonly ModelUniqueKey[]) {
    this.#keys = [...keys];
  }

  /** @throws UniqueViolation if two existing items share a value. */
  extend(
    containers: Containers,
    container: ContainerRecord,
    choose: (present: ContainerRecord) => readonly PartitionRecord[],
  ): Promise<EnforcedKeys> {
    const owner = containers.handle(container);
    const before = new Set(this.#asked);
    return throughSplits(async () => {
      const handle = containers.present(owner);
      const records = choose(handle.record);
      for (const record of records) {
        const partition = await containers.partition(handle, record);
        if (this.#isWithdrawn) return { partitionIds: [], isUnchanged: false };
        this.#asked.add(partition);
        await partition.modelKeys.propose(this.#keys);
        partition.demandOpen();
      }
      return { partitionIds: records.map(({ id }) => id), isUnchanged: before.size === this.#asked.size };
    });
  }

  async withdraw(): Promise<void> {
    this.#isWithdrawn = true;
    await Promise.all([...this.#asked].map((partition) => partition.modelKeys.withdraw(this.#keys)));
  }
}

export interface EnforcedKeys {
  readonly partitionIds: readonly string[];
  /** Whether all of them had the proposal before the call. */
  readonly isUnchanged: boolean;
}

/**
 * Runs `commit` once this shard's items are known to satisfy the keys, and enforces them meanwhile.
 * Other regions learn nothing of a key that fails.
 *
 * @throws UniqueViolation if two existing items share a value.
 */
export async function withUniqueKeys<R>(
  { directory, containers }: ProposalOptions,
  container: ContainerRecord,
  keys: readonly ModelUniqueKey[],
  commit: () => Promise<R>,
): Promise<R> {
  if (keys.length === 0) return commit();
  const proposal = new Proposal(keys);
  try {
    await proposal.extend(containers, container, (now) =>
      ownRecords(directory.state, containers.handle(now), now.partitions),
    );
    return await commit();
  } finally {
    await proposal.withdraw();
  }
}

export interface KeyProposalsOptions extends ProposalOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly partitions: Pick<RegionPartitions, 'openAll'>;
  readonly onFailed: (reason: unknown) => void;
}

interface Held {
  readonly proposal: Proposal;
  readonly container: ContainerRecord;
  cancelExpiry?: Cancel;
}

/** The proposals that one shard holds for routers, by id; see routing/unique-keys.ts. */
export class KeyProposals {
  readonly #options: KeyProposalsOptions;
  readonly #held = new Map<string, Held>();

  constructor(options: KeyProposalsOptions) {
    this.#options = options;
  }

  /** Idempotent. @throws UniqueViolation if two existing items share a value. */
  propose(path: ContainerPath, id: string, keys: readonly ModelUniqueKey[]): Promise<EnforcedKeys> {
    const { directory, containers } = this.#options;
    const held = this.#held.get(id) ?? {
      proposal: new Proposal(keys),
      container: containers.container(path),
    };
    this.#held.set(id, held);
    this.renew(id);
    return held.proposal.extend(containers, held.container, (now) =>
      now.partitions.filter((record) => isInShard(directory.state, now, record)),
    );
  }

  renew(id: string): void {
    const { runtime, onFailed } = this.#options;
    const held = this.#held.get(id);
    if (held === undefined) return;
    held.cancelExpiry?.();
    held.cancelExpiry = runtime.after(PROPOSAL_MS, () => void this.withdraw(id).catch(onFailed));
  }

  /** The keys stay in force without a gap if the container has them by now. */
  async withdraw(id: string): Promise<void> {
    const { containers, partitions } = this.#options;
    const held = this.#held.get(id);
    if (held === undefined) return;
    this.#held.delete(id);
    held.cancelExpiry?.();
    await partitions.openAll(held.container, () => containers.policiesNow(held.container));
    await held.proposal.withdraw();
  }

  stop(): void {
    for (const { cancelExpiry } of this.#held.values()) cancelExpiry?.();
    this.#held.clear();
  }
}
