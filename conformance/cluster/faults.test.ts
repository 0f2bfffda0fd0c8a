import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { registerLines, saveHistory } from '../../test/checkers/history-file.ts';
import { REGIONS, RealCluster, until } from './real-cluster.ts';
import { RegisterLoad } from './register-load.ts';
import { SdkLoad } from './sdk-load.ts';

const IS_SHORT = process.env.CLUSTER_SHORT === '1';
/** Each round plays every fault. The Session accounts write in all regions. */
const ROUNDS = [
  { round: 1, level: 'Session', nodes: 2, shards: 2 },
  { round: 2, level: 'Session', nodes: 3, shards: 4 },
  { round: 3, level: 'Strong', nodes: 2, shards: 2 },
].slice(0, IS_SHORT ? 1 : undefined);
const STRONG = ['--write=single', '--consistency=Strong', '--automatic-failover'];

interface Fault {
  /** Strikes at a write region, and returns the repair. */
  strike(cluster: RealCluster, region: string): Promise<() => unknown>;
  /** Where writes are acknowledged before the repair; by default in the struck region. */
  writes?: 'nowhere' | 'elsewhere';
}

const leaderOf = (cluster: RealCluster, region: string) =>
  until(async () => (await cluster.nodes()).find((node) => node.region === region && node.isLeader));

const killing = (kind: 'etcd' | 'postgres', count: number, isVictim) => async (cluster: RealCluster) => {
  const victims = await until(async () => {
    const found = (await cluster.rows(kind)).filter(isVictim);
    return found.length === count && found;
  });
  return cluster.kill(victims);
};

const FAULTS: Record<string, Fault> = {
  'kill a node': { strike: async (cluster, region) => cluster.kill([await leaderOf(cluster, region)]) },
  'kill the PostgreSQL primary': { strike: killing('postgres', 1, ({ role }) => role === 'primary') },
  'pause a node past its lease': {
    async strike(cluster, region) {
      const { pid } = await leaderOf(cluster, region);
      process.kill(pid, 'SIGSTOP');
      return () => process.kill(pid, 'SIGCONT');
    },
  },
  'cut a node from its log': {
    async strike(cluster, region) {
      cluster.cutFromLog.add((await leaderOf(cluster, region)).name);
      return () => cluster.cutFromLog.clear();
    },
  },
  'kill the synchronous standby': { strike: killing('postgres', 1, ({ synchronous }) => synchronous) },
  'kill both standbys': {
    strike: killing('postgres', 2, ({ role }) => role === 'standby'),
    writes: 'nowhere',
  },
  'kill the leading etcd member': { strike: killing('etcd', 1, ({ role }) => role === 'leader') },
  'kill the coordinator': {
    strike: async (cluster) => cluster.kill((await cluster.nodes()).filter((node) => node.isCoordinator)),
  },
  'kill a whole region': {
    writes: 'elsewhere',
    async strike(cluster, region) {
      const all = [...cluster.local.nodes.all, ...(await cluster.rows('etcd'))];
      cluster.setLink(region, 'down');
      const restart = await cluster.kill(all.filter((one) => one.region === region));
      return () => {
        cluster.setLink(region, 'up');
        restart();
      };
    },
  },
};

/** Needs a third node. */
const LOSE_HOLDERS: Fault = {
  async strike(cluster, region) {
    const holders = (await cluster.nodes()).filter((node) => node.region === region && node.held.includes(0));
    expect(holders).toHaveLength(2);
    return cluster.kill(holders);
  },
};

/** Waits until everything runs again, and returns the regions by priority. */
async function recover({ local }: RealCluster): Promise<string[]> {
  await until(() => local.postgres.isHealthy());
  const attempt = async () => {
    const { regions } = await (await local.manage('GET', '/cluster')).json();
    for (const region of REGIONS)
      if (!regions.includes(region)) await local.manage('POST', '/regions/online', { region });
    for (const { shard, regions: copies } of await (await local.manage('GET', '/shards')).json()) {
      const region = copies.find(({ status }) => status !== 'online')?.region;
      if (region === undefined) continue;
      await local.manage('POST', '/regions/online', { region, shard });
      return false;
    }
    return regions.length === REGIONS.length && (await local.isReady()) && regions;
  };
  return until(() => attempt().catch(() => false));
}

describe.each(ROUNDS)(
  'round $round: $level, $shards shards on $nodes nodes',
  ({ round, level, nodes, shards }) => {
    let cluster: RealCluster;
    let load: SdkLoad;
    /** Only at Strong. */
    let registers: RegisterLoad | undefined;
    let unfinished = 0;

    beforeAll(async () => {
      cluster = new RealCluster();
      await cluster.start([`--nodes=${nodes}`, `--shards=${shards}`, ...(level === 'Strong' ? STRONG : [])]);
      load = new SdkLoad(cluster.local.nodes.all, level === 'Strong');
      await vi.waitFor(() => load.setUp(), { timeout: 60_000, interval: 500 });
      if (level === 'Strong') registers = new RegisterLoad(cluster.local.nodes.all);
    });
    afterAll(() => cluster.close({ keepsFiles: unfinished > 0 }));
    // After each fault, so that an interrupted run leaves its history too.
    afterEach(() => {
      const lines = [...registerLines(load.history.registers), ...(registers?.lines ?? [])];
      saveHistory(`cluster-${round}-${level}`, lines);
    });

    async function play(name: string, { strike, writes }: Fault, region: string): Promise<void> {
      await load.writeEverywhere([region]);
      await load.awaitWrites(10);
      const repair = await strike(cluster, region);
      const struckAtMs = performance.now();
      // PostgreSQL's other processes outlive the killed one by a moment.
      const sinceMs = struckAtMs + 500;
      try {
        if (writes === 'nowhere') {
          await sleep(8_000);
          expect(load.history.acknowledged.filter(({ startMs }) => startMs > sinceMs)).toEqual([]);
          return;
        }
        await sleep(sinceMs - struckAtMs);
        const others = REGIONS.filter((other) => other !== region);
        // At Strong, an automatic failover may move the write region.
        await load.writeEverywhere(writes === 'elsewhere' ? others : level === 'Strong' ? REGIONS : [region]);
        const endMs = performance.now();
        process.stdout.write(
          `${name}: every shard writes after ${((endMs - struckAtMs) / 1000).toFixed(1)} s\n`,
        );
        // A coordinator answers before the repair, too.
        await cluster.nodes();
        await load.awaitWrites(10);
      } finally {
        repair();
      }
    }

    const faults = Object.entries(FAULTS).slice(0, IS_SHORT ? 2 : undefined);
    if (nodes > 2) faults.push(["kill a shard's leader and standby", LOSE_HOLDERS]);
    test.each(faults)('%s', async (name, fault) => {
      unfinished++;
      const regions = await recover(cluster);
      const suffer = async () => {
        await play(name, fault, regions[level === 'Strong' ? 0 : round]);
        const recovered = await recover(cluster);
        for (const region of recovered.slice(0, level === 'Strong' ? 1 : undefined))
          await load.writeEverywhere([region]);
      };
      await load.during(() => registers?.during(suffer) ?? suffer());
      registers?.check();
      await vi.waitFor(() => load.check(), { timeout: 60_000, interval: 1_000 });
      unfinished--;
    });
  },
);
