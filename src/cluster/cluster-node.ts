/** One process of a cluster. All I/O is injected, so the simulator runs exactly this. */

import type { AccountState } from '../account/index.ts';
import { Files } from '../monitor/index.ts';
import type { NetworkListener } from '../runtime/index.ts';
import { AccountNode } from './account-node.ts';
import type { AccountNodeOptions } from './account-node-options.ts';
import { Coordinator } from './coordinator.ts';
import type { Bindings } from './logs/log-bindings.ts';
import type { LogHome } from './logs/log-home.ts';
import { LogWitnesses } from './logs/log-witnesses.ts';
import type { Members } from './members.ts';
import { NodeMemory } from './node-memory.ts';
import { ServiceNetwork } from './routing/service-network.ts';
import { type OpenTenantFront, TenantNodes } from './tenants/tenant-nodes.ts';
import { WarmUp } from './warm-up.ts';

/** `shared.network` is the transport between nodes. The options of an account are the default account's. */
export interface ClusterNodeOptions
  extends Omit<AccountNodeOptions, 'coordinator' | 'onRoster' | 'streamPrefix' | 'memory' | 'witness'> {
  readonly clusterId: string;
  /** Where the node listens for other nodes. */
  readonly listenAddress: string;
  readonly directoryHome: LogHome;
  /** The account state for an empty directory, given the node's copy. */
  readonly seed: (copy: AccountState | undefined) => AccountState | undefined;
  readonly bindings?: Bindings | undefined;
  readonly openTenantFront: OpenTenantFront;
}

/** The accounts on a node share its port, its own log and its candidacy for coordinator. */
export class ClusterNode {
  /** The node's part in the default account. */
  readonly main: AccountNode;
  readonly tenants: TenantNodes;
  readonly warmUp: WarmUp;
  readonly #coordinator: Coordinator;
  readonly #listener: NetworkListener;

  /**
   * Resolves once the node listens. It connects to the directory, its logs and other nodes in the background.
   */
  static async open(options: ClusterNodeOptions): Promise<ClusterNode> {
    const { clusterId, log, directoryHome: home, seed, bindings, onFatal } = options;
    const network = new ServiceNetwork({ ...options.shared, clusterId });
    const shared = { ...options.shared, network };
    let members: Members | undefined;
    const witnesses: LogWitnesses = await LogWitnesses.open(log, () => main);
    const common = {
      ...options,
      shared,
      coordinator: () => members?.coordinator() ?? home.leader(),
      memory: new NodeMemory(),
      witness: witnesses.witness(shared.region),
    };
    const listener = await network.open(options.listenAddress);
    const tenants = await TenantNodes.open(common);
    const main = await AccountNode.open({ ...common, onRoster: tenants.noteRoster });
    members = main.members;
    const localMonitor = new Files({ ...options.shared, folder: `${options.data}/monitor` });
    const witness = witnesses.witness();
    const coordinator = new Coordinator({
      main,
      tenants,
      home,
      witness,
      seed,
      bindings,
      localMonitor,
      onFatal,
    });
    await main.listen({ ...coordinator.handlersOf(), exchangePositions: witnesses.exchange });
    tenants.start(main, (instanceId) => coordinator.handlersOf(instanceId));
    void log.failed.then(onFatal);
    return new ClusterNode(main, tenants, coordinator, listener);
  }

  private constructor(
    main: AccountNode,
    tenants: TenantNodes,
    coordinator: Coordinator,
    listener: NetworkListener,
  ) {
    this.main = main;
    this.tenants = tenants;
    this.warmUp = new WarmUp(main.seat.runtime, main, () => tenants.nodes);
    this.#coordinator = coordinator;
    this.#listener = listener;
  }

  /** Hands its roles to other nodes and stops. */
  /** `linger` runs once the shards are handed over, while the node still turns calls away. */
  async close(linger?: () => Promise<void>): Promise<void> {
    await Promise.all([this.main.stop(), this.tenants.stop(), this.#coordinator.close()]);
    await linger?.();
    this.main.disconnect();
    await this.tenants.disconnect();
    await this.#listener.close();
  }
}
