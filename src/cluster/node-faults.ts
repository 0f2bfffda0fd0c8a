/**
 * Injects faults at one node, for tests of applications and of the cluster. The coordinator keeps the list of
 * faults, the *fault plan*, and sends it to every node. Each node applies what concerns its region: it
 * disturbs its links to other regions, skews the clock of its shards, and reports whether the region is
 * paused or killed.
 */
import { RequestFaults } from '../api/protocol/index.ts';
import { FaultRegistry, type ListedFault } from '../deployment/index.ts';
import { LinkConditions, type LinkConditionsOptions } from '../replication/index.ts';
import {
  type AdjustableClocks,
  createAdjustableClocks,
  type Network,
  type Runtime,
} from '../runtime/index.ts';
import type { Member } from './membership/member.ts';

/** All injected faults of an account. */
export interface FaultPlan {
  /** Differs between the terms of coordinators; `version` rises within one. */
  readonly author: string;
  readonly version: number;
  readonly faults: readonly ListedFault[];
  readonly killed: readonly string[];
}

export const NO_FAULTS: FaultPlan = { author: '', version: 0, faults: [], killed: [] };
/**
 * A channel with faults begins with its region's name, which a plain service would misread. So it has its own
 * address.
 */
const FAULTY_SUFFIX = '/faulty';

export interface NodeFaultsOptions extends LinkConditionsOptions {
  readonly region: string;
  readonly members: { all(): readonly Member[] };
  /** Without `--allow-faults` the node ignores every plan. */
  readonly isAllowed: boolean;
  readonly onChange: () => void;
  /** Asks the coordinator to count a hit of a rule for requests. */
  readonly claim: (id: string) => Promise<boolean>;
}

/** Applies the coordinator's plan to this node's region. The leases of logs and writes keep true clocks. */
export class NodeFaults {
  readonly requests: RequestFaults;
  readonly #options: NodeFaultsOptions;
  readonly #links: LinkConditions;
  readonly #clocks: AdjustableClocks;
  #plan = NO_FAULTS;
  #isPaused = false;
  #registry: FaultRegistry | undefined;

  constructor(options: NodeFaultsOptions) {
    this.#options = options;
    this.requests = new RequestFaults(options);
    this.#links = new LinkConditions(options);
    this.#clocks = createAdjustableClocks(options.runtime);
  }

  get plan(): FaultPlan {
    return this.#plan;
  }

  get isKilled(): boolean {
    return this.#plan.killed.includes(this.#options.region);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** The runtime for the region's shards. */
  get runtime(): Runtime {
    return this.#options.isAllowed ? this.#clocks.runtime : this.#options.runtime;
  }

  /** Whether the plan has killed or paused a region. */
  isStopped(region: string): boolean {
    return this.#plan.killed.includes(region) || this.#registry?.isPaused(region) === true;
  }

  isCutFrom(other: string): boolean {
    const { region, isAllowed } = this.#options;
    return isAllowed && (this.#links.isCut(region, other) || this.#links.isCut(other, region));
  }

  readonly apply = (plan = NO_FAULTS): void => {
    const { region, isAllowed, onChange } = this.#options;
    if (!isAllowed || (plan.author === this.#plan.author && plan.version <= this.#plan.version)) return;
    this.#plan = plan;
    const registry = new FaultRegistry(undefined, plan.faults);
    this.#registry = registry;
    const links = registry.listLinkFaults();
    for (const { id, fault } of links) this.#links.add(fault, id);
    for (const { id } of this.#links.list()) if (!links.some((one) => one.id === id)) this.#links.remove(id);
    this.#clocks.adjust(registry.clockErrorOf(region));
    this.#isPaused = registry.isPaused(region);
    this.requests.follow(registry.listRequestRules());
    onChange();
  };

  /** The network between regions. Nodes with and without `--allow-faults` reach each other without faults. */
  network(plain: Network): Network {
    const { region, members, isAllowed } = this.#options;
    if (!isAllowed) return plain;
    const nodeAt = (address: string) => members.all().find((node) => address.startsWith(`${node.address}/`));
    const faulty = this.#links.network(region, plain, (address) => nodeAt(address)?.region ?? region);
    return {
      connect: (address) =>
        nodeAt(address)?.allowsFaults ? faulty.connect(address + FAULTY_SUFFIX) : plain.connect(address),
      async listen(address, accept) {
        const listeners = [
          await plain.listen(address, accept),
          await faulty.listen(address + FAULTY_SUFFIX, accept),
        ];
        return { address, close: async () => void (await Promise.all(listeners.map((one) => one.close()))) };
      },
    };
  }
}
