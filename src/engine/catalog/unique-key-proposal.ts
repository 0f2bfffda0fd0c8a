/**
 * Adds a unique key to a container that already has items and is taking writes.
 *
 * A check of the items alone would miss a duplicate that is written before the account state stores the key.
 * So the key is first *proposed*: each partition checks its items, and from then on refuses duplicates. The
 * caller then stores the key, and withdraws the proposal. With several write regions, `KeyAgreement` makes
 * the proposal in all of them.
 *
 * `withUniqueKeys` does this within one shard. `KeyProposals` holds proposals for a caller in another
 * process, and lets them expire unless that caller renews them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ContainerRecord, Directory, PartitionRecord, Positions } from '../../account/index.ts';
import { isInShard } from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';
import type { ModelUniqueKey } from '../../resource/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { ContainerPath } from '../messages.ts';
import { encodeError } from '../requests/wire-error.ts';
import { awaitRevision } from './await-revision.ts';
import { ownRecords } from './container-handle.ts';
import type { Containers } from './containers.ts';
import {
  type AgreementOptions,
  buildTimedOut,
  KeyAgreement,
  type KeyAnswer,
  type KeyCheck,
  type KeyReport,
  type KeyRequest,
  POLL_MS,
  PROPOSAL_MS,
  REGION_WAIT_MS,
  regionsToAsk,
} from './key-agreement.ts';
import { ownerNotFound, type RegionPartitions, throughSplits } from './region-partitions.ts';

export interface ProposalOptions extends Omit<AgreementOptions, 'forwarder'> {
  readonly containers: Containers;
  /** Undefined: no other region is asked. */
  readonly forwarder?: AgreementOptions['forwarder'] | undefined;
}

type Choose = (present: ContainerRecord) => readonly PartitionRecord[];

export interface EnforcedKeys {
  readonly partitionIds: readonly string[];
  /** Whether all of these partitions already had the proposal before the call. */
  readonly isUnchanged: boolean;
}

export function hasNewKey({ definition }: ContainerRecord, keys: readonly ModelUniqueKey[]): boolean {
  const present = definition.model?.uniqueKeys ?? [];
  return keys.some((key) => !present.some((one) => isDeepStrictEqual(one, key)));
}

/** Undefined if `work` has not ended in time. */
function within<T>(runtime: Runtime, ms: number, work: Promise<T>): Promise<{ value: T } | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = runtime.after(ms, () => resolve(undefined));
    work.then((value) => resolve({ value }), reject).finally(cancel);
  });
}

/** Unique keys that some partitions of one shard enforce. */
class Proposal {
  readonly container: ContainerRecord;
  readonly #options: ProposalOptions;
  /** Partitions tell proposals apart by identity. */
  readonly #keys: readonly ModelUniqueKey[];
  readonly #choose: Choose;
  readonly #asked = new Set<PartitionWriter>();
  #agreement: KeyAgreement | undefined;
  #isAgreed = false;
  #isWithdrawn = false;

  constructor(
    options: ProposalOptions,
    container: ContainerRecord,
    keys: readonly ModelUniqueKey[],
    choose: Choose,
  ) {
    this.#options = options;
    this.container = container;
    this.#keys = [...keys];
    this.#choose = choose;
  }

  /** Enforces the keys in all write regions. @throws UniqueViolation if two items share a value. */
  async establish(): Promise<EnforcedKeys> {
    const { directory, region, forwarder } = this.#options;
    const enforced = ({ positions }: KeyReport, isUnchanged: boolean) => ({
      partitionIds: Object.keys(positions),
      isUnchanged,
    });
    const isAlone = forwarder === undefined || regionsToAsk(directory.state, region).length === 0;
    if (isAlone || this.#isAgreed) {
      const report = await this.check({ demand: {}, isEnforcing: true });
      if (isAlone || report.isUnchanged) return enforced(report, report.isUnchanged);
    }
    this.#isAgreed = false;
    this.#agreement ??= new KeyAgreement({ ...this.#options, forwarder }, this.container.rid, this.#keys);
    const report = await this.#agreement.reach((check) => this.check(check));
    this.#isAgreed = true;
    return enforced(report, false);
  }

  /** One step in this region. @throws UniqueViolation if two items share a value. */
  check({ demand, isEnforcing }: KeyCheck): Promise<KeyReport> {
    const { containers } = this.#options;
    const owner = containers.handle(this.container);
    const askedCount = this.#asked.size;
    return throughSplits(async () => {
      const handle = containers.present(owner);
      const positions: Record<string, Positions[string]> = {};
      for (const record of this.#choose(handle.record)) {
        const partition = await containers.partition(handle, record);
        await this.#catchUp(partition, demand[record.id]);
        if (this.#isWithdrawn) return { positions: {}, isUnchanged: false };
        if (isEnforcing) {
          this.#asked.add(partition);
          await partition.modelKeys.propose(this.#keys);
        }
        partition.demandOpen();
        positions[record.id] = [...partition.applied.vector.entries()];
        await partition.settled(partition.applied.lsn);
      }
      return { positions, isUnchanged: askedCount === this.#asked.size };
    });
  }

  async #catchUp(partition: PartitionWriter, demand: Positions[string] = []): Promise<void> {
    const { runtime, region } = this.#options;
    const covering = partition.durable.covering(new VersionVector(demand));
    if (covering === undefined) return;
    const outcome = await within(runtime, REGION_WAIT_MS, covering.promise).finally(covering.cancel);
    partition.demandOpen();
    if (outcome === undefined) throw buildTimedOut(`the region '${region}' lacks writes of another`);
  }

  async withdraw(): Promise<void> {
    this.#isWithdrawn = true;
    const partitions = [...this.#asked].map((partition) => partition.modelKeys.withdraw(this.#keys));
    await Promise.all([...partitions, this.#agreement?.withdraw()]);
  }

  stop(): void {
    this.#agreement?.stop();
  }
}

/**
 * Runs `commit` once this shard's items are known to satisfy the keys, and enforces them meanwhile.
 *
 * @throws UniqueViolation if two existing items share a value.
 */
export async function withUniqueKeys<R>(
  options: ProposalOptions,
  container: ContainerRecord,
  keys: readonly ModelUniqueKey[],
  commit: () => Promise<R>,
): Promise<R> {
  if (keys.length === 0) return commit();
  const { directory, containers } = options;
  // With several shards, the router has already made each shard agree with the other regions.
  const asksRegions = hasNewKey(container, keys) && directory.state.shard === undefined;
  const forwarder = asksRegions ? options.forwarder : undefined;
  const proposal = new Proposal({ ...options, forwarder }, container, keys, (now) =>
    ownRecords(directory.state, containers.handle(now), now.partitions),
  );
  try {
    await proposal.establish();
    return await commit();
  } finally {
    await proposal.withdraw();
  }
}

export interface KeyProposalsOptions extends ProposalOptions {
  readonly directory: Directory;
  readonly partitions: Pick<RegionPartitions, 'openAll'>;
  readonly onFailed: (reason: unknown) => void;
}

interface Held {
  readonly proposal: Proposal;
  /** The last check that another region has asked for. */
  running?: { readonly number: number; readonly report: Promise<KeyReport> };
  cancelExpiry?: Cancel;
}

/** The proposals that one shard holds, by id: for routers (routing/unique-keys.ts) and for other regions. */
export class KeyProposals {
  readonly #options: KeyProposalsOptions;
  readonly #held = new Map<string, Held>();

  constructor(options: KeyProposalsOptions) {
    this.#options = options;
  }

  /** Idempotent. @throws UniqueViolation if two existing items share a value. */
  propose(path: ContainerPath, id: string, keys: readonly ModelUniqueKey[]): Promise<EnforcedKeys> {
    return this.#hold(id, keys, () => this.#options.containers.container(path)).proposal.establish();
  }

  /** Serves another region's `KeyAgreement`. A check that is still running has no report yet. */
  async answer({ id, containerRid, keys, revision, step }: KeyRequest): Promise<KeyAnswer> {
    const { runtime, directory, region } = this.#options;
    await awaitRevision(runtime, directory, revision);
    if (directory.state.revision < revision)
      throw new DatabaseError('ServiceUnavailable', `The region '${region}' has an outdated account.`);
    if (step === 'renew') this.renew(id);
    if (step === 'withdraw') await this.withdraw(id);
    if (typeof step === 'string') return {};
    try {
      const container = directory.state.containers[containerRid];
      if (container === undefined) throw ownerNotFound();
      const held = this.#hold(id, keys, () => container);
      if (held.running?.number !== step.number)
        held.running = { number: step.number, report: held.proposal.check(step) };
      return { report: (await within(runtime, POLL_MS, held.running.report))?.value };
    } catch (error) {
      if (error instanceof DatabaseError) return { error: encodeError(error) };
      throw error;
    }
  }

  #hold(id: string, keys: readonly ModelUniqueKey[], container: () => ContainerRecord): Held {
    const { directory } = this.#options;
    const inShard: Choose = (now) => now.partitions.filter((one) => isInShard(directory.state, now, one));
    const held = this.#held.get(id) ?? { proposal: new Proposal(this.#options, container(), keys, inShard) };
    this.#held.set(id, held);
    this.renew(id);
    return held;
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
    const { container } = held.proposal;
    await partitions.openAll(container, () => containers.policiesNow(container));
    await held.proposal.withdraw();
  }

  stop(): void {
    for (const { cancelExpiry, proposal } of this.#held.values()) {
      cancelExpiry?.();
      proposal.stop();
    }
    this.#held.clear();
  }
}
