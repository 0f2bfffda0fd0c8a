/**
 * The parent's side of the child processes that `orrery start` runs: one *node* for each shard of each
 * region.
 *
 * The supervisor starts a node with a *ticket*, by which the node reports whether its shard has opened. It
 * serves the account's metadata to all nodes. In place of a cluster's heartbeats and gossip, it sends each
 * node a *briefing* after every change: its peers, the regions' ports, which regions are down, and the
 * injected faults.
 */

import { fileURLToPath } from 'node:url';
import { serveDirectory, shardNumbers } from '../../account/index.ts';
import { assert, processMemory } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { waitAtMost } from '../../deployment/index.ts';
import { shardPaths } from '../../region/index.ts';
import { type NetworkListener, startChild } from '../../runtime/index.ts';
import type { SupervisedRegionsOptions } from '../../server/index.ts';
import { ClusterFaults } from '../control/cluster-faults.ts';
import { confirmOnMachine } from '../control/truncation-gate.ts';
import { DIRECTORY_SERVICE } from '../coordinator-link.ts';
import type { LiveMembers } from '../members.ts';
import type { Member } from '../membership/member.ts';
import { type FaultPlan, NO_FAULTS } from '../node-faults.ts';
import { CALLS_SERVICE, type NodeHandlers, Peers, serveCalls } from '../peers.ts';
import type { ServiceNetwork } from '../routing/service-network.ts';
import type { OpenOutcome, RegionPorts } from '../supervision.ts';
import { ANY_LOOPBACK_PORT, machineNetwork, type NodeLaunch } from './node-launch.ts';
import { RegionNodes, type RegionNodesOptions } from './region-nodes.ts';

type SupervisorOptions = Pick<
  SupervisedRegionsOptions,
  'runtime' | 'logger' | 'directory' | 'data' | 'flags'
>;

/** The build puts it beside the bundle of this file. */
const CHILD_NODE = new URL('./child-node.js', import.meta.url);

/** How long a change waits for a node that is busy. That node gets its briefing later. */
const SPREAD_MS = 2_000;

export class Supervisor implements LiveMembers {
  readonly peers: Peers;
  readonly faults: ClusterFaults;
  /** The regions that listen for clients. */
  readonly running = new Map<string, RegionNodes>();
  readonly #options: SupervisorOptions;
  readonly #secret: string;
  readonly #network: ServiceNetwork;
  /**
   * By address. A node stays here until its successor runs, so that its peers keep reporting the lag of a
   * region that is down.
   */
  readonly #known = new Map<string, Member>();
  /** Clients are also told of a region that is down. */
  readonly #ports = new Map<string, RegionPorts>();
  /** By ticket. */
  readonly #starting = new Map<number, (outcome: OpenOutcome | undefined) => void>();
  #listener: NetworkListener | undefined;
  #lastTicket = 0;
  #lastVersion = 0;

  constructor(options: SupervisorOptions) {
    const { runtime } = options;
    this.#options = options;
    this.#secret = runtime.uuid();
    this.#network = machineNetwork(runtime, this.#secret);
    this.peers = new Peers(runtime, this.#network);
    const supervisor = {
      pause: (region: string) => this.running.get(region)?.pause(),
      resume: (region: string) => this.running.get(region)?.resume(),
      spread: () => this.spread(),
    };
    this.faults = new ClusterFaults({ runtime, members: this, peers: this.peers, supervisor }, NO_FAULTS);
  }

  async open(): Promise<void> {
    const { runtime, directory } = this.#options;
    this.#listener = await this.#network.open(ANY_LOOPBACK_PORT);
    const { address } = this.#listener;
    const report: NodeHandlers['report'] = ({ ticket, outcome }) => this.#starting.get(ticket)?.(outcome);
    await this.#network.listen(`${address}/${CALLS_SERVICE}`, (channel) => {
      serveCalls(runtime, channel, { report, claimFault: (id) => this.faults.claim(id) });
    });
    await this.#network.listen(`${address}/${DIRECTORY_SERVICE}`, (channel) => {
      serveDirectory(directory, channel, async (_, { kind }) => {
        if (kind === 'truncateContainer')
          await confirmOnMachine({ runtime, members: this, peers: this.peers }, directory.state);
      });
    });
  }

  /** The open nodes of the running regions. A paused node would only let a call time out. */
  live(): Member[] {
    return [...this.running.values()].flatMap((nodes) => (nodes.isPaused ? [] : nodes.members()));
  }

  leaderOf(origin: Origin | undefined, shard: number): Member | undefined {
    return this.live().find(({ leads }) => leads.some((one) => one.origin === origin && one.shard === shard));
  }

  /** The nodes for one start of a region. They count as running after `add`. */
  createNodes(region: string): RegionNodes {
    const { runtime, logger, directory } = this.#options;
    const nodes: RegionNodes = new RegionNodes({
      runtime,
      logger,
      region,
      peers: this.peers,
      shardCount: shardNumbers(directory.state).length,
      spawn: (shard) => this.#spawn(region, shard),
      briefingOf: (shard) => ({
        version: ++this.#lastVersion,
        members: [...this.#known.values()].filter((one) => one.region === region || shardOf(one) === shard),
        ports: directory.state.regions.flatMap(({ name }) => this.#ports.get(name) ?? []),
        down: directory.state.regions.map(({ name }) => name).filter((name) => !this.#isServing(name)),
        faults: this.#planForNodes(),
      }),
      onRestart: () => {
        this.#note(nodes);
        void this.spread();
      },
    });
    return nodes;
  }

  /** Marks the region as running. The other nodes learn of it with their next briefing. */
  add(nodes: RegionNodes, ports: RegionPorts): void {
    this.running.set(ports.name, nodes);
    this.#ports.set(ports.name, ports);
    this.#note(nodes);
  }

  /** The region has left the account. */
  forget(region: string): void {
    this.#ports.delete(region);
    for (const [address, member] of this.#known) if (member.region === region) this.#known.delete(address);
  }

  /** Briefs every node, and waits a moment for those that are not paused. Never rejects. */
  spread(): Promise<void> {
    const briefings = [...this.running.values()].map((nodes) => {
      const briefing = nodes.brief();
      return nodes.isPaused ? undefined : briefing;
    });
    const briefed = Promise.all(briefings).then(() => undefined);
    return waitAtMost(this.#options.runtime, briefed, SPREAD_MS);
  }

  async close(): Promise<void> {
    this.peers.close();
    await this.#listener?.close();
  }

  #isServing(region: string): boolean {
    const nodes = this.running.get(region);
    return nodes?.isAdmitted === true && !nodes.isPaused;
  }

  #note(nodes: RegionNodes): void {
    for (const member of nodes.members()) {
      for (const [address, old] of this.#known)
        if (old.region === member.region && shardOf(old) === shardOf(member)) this.#known.delete(address);
      this.#known.set(member.address, member);
    }
  }

  /** Leaves out pauses, which the supervisor applies with a signal. */
  #planForNodes(): FaultPlan {
    const { plan } = this.faults;
    return { ...plan, faults: plan.faults.filter(({ fault }) => fault.kind !== 'pause') };
  }

  #spawn(region: string, shard: number): ReturnType<RegionNodesOptions['spawn']> {
    const { data, flags } = this.#options;
    const { host, key, latency, operationTimeoutMs, logLevel, json } = flags;
    assert(this.#listener !== undefined, 'the supervisor listens before its nodes start');
    const ticket = ++this.#lastTicket;
    const launch: NodeLaunch = {
      ticket,
      region,
      shard,
      host,
      latency,
      operationTimeoutMs,
      supervisor: this.#listener.address,
      secret: this.#secret,
      data: data.path,
      paths: shardPaths(data.region(region), shard),
      keys: { primary: key },
      settings: { ...flags.settings, isBehindProxy: true },
      memory: processMemory.budget,
      logging: { logLevel, json, key },
      faults: this.#planForNodes(),
    };
    // The arguments name the process in `ps`.
    const names = ['region-process', region, ...(shard === 0 ? [] : [`shard-${shard}`])];
    const child = startChild(fileURLToPath(CHILD_NODE), names, JSON.stringify(launch));
    // No timeout: a node may migrate or rebuild a store of any size, and its successor would begin again.
    const outcome = new Promise<OpenOutcome | undefined>((resolve) => {
      const settle = (reported: OpenOutcome | undefined) => {
        this.#starting.delete(ticket);
        resolve(reported);
      };
      this.#starting.set(ticket, settle);
      void child.exited.then(() => settle(undefined));
    });
    return { child, outcome };
  }
}

function shardOf({ leads }: Member): number | undefined {
  return leads[0]?.shard;
}
