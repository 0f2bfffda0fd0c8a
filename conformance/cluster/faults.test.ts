import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { REGIONS, RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

const IS_SHORT = process.env.CLUSTER_SHORT === '1';
/** Together, every fault three times. */
const ACCOUNTS = [
  { level: 'Session', flags: [], rounds: IS_SHORT ? [1] : [1, 2] },
  { level: 'Strong', flags: ['--write=single', '--consistency=Strong', '--automatic-failover'], rounds: [3] },
];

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

/** Waits until everything runs again, and returns the regions by priority. */
async function recover({ local }: RealCluster): Promise<string[]> {
  await until(() => local.postgres.isHealthy());
  const attempt = async () => {
    const { regions } = await (await local.manage('GET', '/cluster')).json();
    for (const region of REGIONS)
      if (!regions.includes(region)) await local.manage('POST', '/regions/online', { region });
    return regions.length === REGIONS.length && (await local.isReady()) && regions;
  };
  return until(() => attempt().catch(() => false));
}

describe.each(IS_SHORT ? ACCOUNTS.slice(0, 1) : ACCOUNTS)('$level', ({ level, flags, rounds }) => {
  let cluster: RealCluster;
  let load: SdkLoad;
  let hasPassed = false;

  beforeAll(async () => {
    cluster = new RealCluster();
    await cluster.start(flags);
    load = new SdkLoad(cluster.local.nodes.all, level === 'Strong');
    await vi.waitFor(() => load.setUp(), { timeout: 60_000, interval: 500 });
  });
  afterAll(() => cluster.close({ keepsFiles: !hasPassed }));

  const nextWrite = (regions: string[], sinceMs = performance.now()) =>
    until(() => regions.map((region) => load.history.firstWrite(region, sinceMs)).find(Boolean));

  async function play(name: string, { strike, writes }: Fault, region: string): Promise<void> {
    await nextWrite([region], performance.now() + 1_000);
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
      const { endMs } = await nextWrite(
        writes === 'elsewhere' || level === 'Strong' ? REGIONS : [region],
        sinceMs,
      );
      process.stdout.write(
        `${name}: a write is acknowledged after ${((endMs - struckAtMs) / 1000).toFixed(1)} s\n`,
      );
      // A coordinator answers before the repair, too.
      await cluster.nodes();
      await sleep(2_000);
    } finally {
      repair();
    }
  }

  const names = Object.keys(FAULTS).slice(0, IS_SHORT ? 2 : undefined);
  test.each(rounds.flatMap((round) => names.map((name) => [round, name])))(
    'round %i: %s',
    async (round, name) => {
      hasPassed = false;
      const regions = await recover(cluster);
      await load.during(async () => {
        await play(name, FAULTS[name], regions[level === 'Strong' ? 0 : round]);
        await recover(cluster);
        for (const region of REGIONS) await nextWrite(level === 'Strong' ? REGIONS : [region]);
      });
      await vi.waitFor(() => load.check(), { timeout: 60_000, interval: 1_000 });
      hasPassed = true;
    },
  );
});
