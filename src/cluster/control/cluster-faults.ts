import type { Fault, Faults } from '../../api/management/index.ts';
import { type FaultEffects, FaultRegistry, type ListedFault } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { LiveMembers } from '../members.ts';
import type { Member } from '../membership/member.ts';
import type { FaultPlan } from '../node-faults.ts';
import type { Peers } from '../peers.ts';

export interface ClusterFaultsOptions {
  readonly runtime: Runtime;
  readonly members: LiveMembers;
  readonly peers: Peers;
  /** A supervisor pauses processes itself, and brings each new plan to its nodes with `spread`. */
  readonly supervisor?: Pick<FaultEffects, 'pause' | 'resume'> & { spread(): Promise<void> };
}

/** The coordinator's list of faults. Live nodes get each change at once, the others with a heartbeat. */
export class ClusterFaults implements Faults {
  readonly #options: ClusterFaultsOptions;
  readonly #registry: FaultRegistry;
  readonly #killed: Set<string>;
  #plan: FaultPlan;

  /** `inherited` is the last plan that this node got from the previous coordinator. */
  constructor(options: ClusterFaultsOptions, inherited: FaultPlan) {
    this.#options = options;
    this.#registry = new FaultRegistry(options.supervisor, inherited.faults);
    this.#killed = new Set(inherited.killed);
    this.#plan = { ...inherited, author: options.runtime.uuid(), version: 0 };
  }

  get plan(): FaultPlan {
    return this.#plan;
  }

  list(): ListedFault[] {
    return this.#registry.list();
  }

  async add(fault: Fault): Promise<string> {
    this.#demandAllowed();
    return this.#publish(await this.#registry.add(fault));
  }

  async remove(id: string): Promise<boolean> {
    return this.#publish(await this.#registry.remove(id));
  }

  async clear(): Promise<void> {
    return this.#publish(await this.#registry.clear());
  }

  /** See `NodeCalls.claimFault`. Heartbeats carry the count, so that it outlasts a coordinator. */
  claim(id: string): boolean {
    const outcome = this.#registry.claim(id);
    if (outcome === 'last') void this.#publish(undefined);
    else if (outcome === 'counted') this.#revise();
    return outcome !== 'refused';
  }

  /** The region has left the account. */
  async forget(region: string): Promise<void> {
    if (this.#plan.faults.length + this.#killed.size === 0) return;
    this.#killed.delete(region);
    return this.#publish(await this.#registry.forget(region));
  }

  isPaused(region: string): boolean {
    return this.#registry.isPaused(region);
  }

  isKilled(region: string): boolean {
    return this.#killed.has(region);
  }

  /** Resolves once the region's live nodes have closed its shards. */
  async kill(region: string): Promise<void> {
    this.#demandAllowed();
    if (this.isKilled(region)) throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
    this.#killed.add(region);
    return this.#publish(undefined);
  }

  async start(region: string): Promise<void> {
    if (!this.#killed.delete(region))
      throw new DatabaseError('Conflict', `The region '${region}' was not killed by a fault.`);
    return this.#publish(undefined);
  }

  #demandAllowed(): void {
    const closed = this.#options.members.live().find(({ allowsFaults }) => !allowsFaults);
    if (closed !== undefined)
      throw new DatabaseError('Conflict', `The node ${closed.address} runs without --allow-faults.`);
  }

  #revise(): void {
    const { author, version } = this.#plan;
    this.#plan = { author, version: version + 1, faults: this.list(), killed: [...this.#killed] };
  }

  async #publish<T>(result: T): Promise<T> {
    const { members, peers, supervisor } = this.#options;
    this.#revise();
    const apply = ({ address }: Member) => peers.call(address, 'applyFaults', this.#plan);
    await (supervisor?.spread() ?? Promise.allSettled(members.live().map(apply)));
    return result;
  }
}
