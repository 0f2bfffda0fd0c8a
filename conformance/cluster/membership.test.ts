import { expect, onTestFinished, test, vi } from 'vitest';
import { isSettled } from '../../src/cluster/index.ts';
import { REGIONS, RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

const SHARDS = [0, 1, 2];
const [REGION] = REGIONS;
const WRITES_AROUND_A_CHANGE = 50;
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

/** Waits until exactly these nodes share the region's shards. Returns what each leads and stores. */
async function settledShares({ local }: RealCluster, expected) {
  return eventually(async () => {
    const { nodes } = await (await local.manage('GET', '/cluster')).json();
    const members = expected.map(({ address }) => nodes.find((node) => node.address === address));
    expect(isSettled(members), JSON.stringify(members)).toBe(true);
    return members.map(({ leads, holdings }) => ({
      leads: leads.map(({ shard }) => shard),
      held: holdings.held,
    }));
  });
}

/** Moves a range of the load's container from another shard to this one. */
async function moveRangeTo({ local }: RealCluster, shard: number): Promise<void> {
  const placement = async () =>
    (await (await local.manage('GET', '/shards')).json()).map(({ ranges }) => ranges['d/c'] ?? []);
  const [range] = (await placement()).toSpliced(shard, 1).flat();
  // A loaded machine may miss the deadline of the switch, which aborts the move.
  await eventually(async () => {
    const answer = await (await local.manage('POST', '/move', { container: 'd/c', range, shard })).text();
    expect((await placement())[shard], answer).toContain(range);
  });
}

test('under load a node joins, ranges move, and a node leaves', { timeout: 600_000 }, async () => {
  const cluster = new RealCluster();
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=2', `--shards=${SHARDS.length}`]);
  const { nodes, postgres, workspace } = cluster.local;
  const [leaver, stayer] = nodes.all;
  const load = new SdkLoad(nodes.all, false);
  await eventually(() => load.setUp());

  async function underLoad<T>(change: () => Promise<T>): Promise<T> {
    const { acknowledged } = load.history;
    const moreWrites = () => {
      const goal = acknowledged.length + WRITES_AROUND_A_CHANGE;
      return until(() => acknowledged.length >= goal);
    };
    let result: T;
    await load.during(async () => {
      await moreWrites();
      result = await change();
      for (const region of REGIONS) await load.writeEverywhere([region]);
      await moreWrites();
    });
    await eventually(() => load.check());
    return result;
  }

  const shares = await underLoad(async () =>
    settledShares(cluster, [await nodes.add(REGION, 0, postgres), leaver, stayer]),
  );
  // Each of the two old nodes stored all three shards, and has given one up.
  expect(shares.map(({ leads, held }) => [leads.length, held.length])).toEqual(Array(3).fill([1, 2]));
  const joiner = nodes.all.at(-1);
  const [ofJoiner, ofLeaver] = shares.map(({ leads }) => leads[0]);

  load.connectTo(nodes.all);
  await underLoad(async () => {
    await moveRangeTo(cluster, ofJoiner);
    // The leaver's successors must then load and serve a moved range.
    await moveRangeTo(cluster, ofLeaver);
  });

  load.connectTo(nodes.all.filter((node) => node !== leaver));
  const remaining = await underLoad(async () => {
    await workspace.programs.get(leaver.name).stop();
    return settledShares(cluster, [joiner, stayer]);
  });
  expect(remaining.map(({ held }) => held)).toEqual([SHARDS, SHARDS]);
  expect(remaining.flatMap(({ leads }) => leads).sort()).toEqual(SHARDS);
  const { acknowledged, statuses } = load.history;
  process.stdout.write(`${acknowledged.length} writes were acknowledged; statuses: ${[...statuses]}\n`);
});
