/** Clients whose load balancer takes them away from a frozen node or region, at every consistency level. */
import { expect } from 'vitest';
import { story } from './service-kit.ts';
import { DOCS } from './simulated-cluster.ts';

const LEVELS = ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'];
const KEYED = { 'x-ms-documentdb-partitionkey': '["a"]' };
const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0', ...KEYED };
const INCREMENT = { operations: [{ op: 'incr', path: '/n', value: 1 }] };

const headerOf = ({ headers }, name) => headers[headers.indexOf(name) + 1];
const machineOf = (cluster, name) => cluster.running.get(name).machine;

async function expectEverywhere(cluster, n: number): Promise<void> {
  const counts = () =>
    Promise.all(
      cluster.nodes.map(
        async (name) => (await cluster.request(name, 'GET', `${DOCS}/a`, undefined, KEYED)).body?.n,
      ),
    );
  await cluster.until(async () => (await counts()).every((count) => count >= n));
  await cluster.sleep(10_000);
  expect(await counts()).toEqual(cluster.nodes.map(() => n));
}

for (const level of LEVELS) {
  story(
    `${level}: a write that is repeated at another node counts once`,
    { level, shards: 2 },
    async (cluster) => {
      await cluster.request('A1', 'POST', DOCS, { id: 'a', n: 0 }, KEYED);
      let calls = 0;
      for (const [frozen, other] of [
        ['A1', 'A2'],
        ['A2', 'A1'],
      ]) {
        await cluster.until(() => cluster.isSettled());
        // The copy at the frozen node is before, in or after its commit.
        for (const headStartMs of [0, 3, 30]) {
          const id = { 'x-ms-activity-id': `6f1c0e5a-0000-4000-8000-00000000000${++calls}`, ...DOTNET };
          const add = (name) => cluster.request(name, 'PATCH', `${DOCS}/a`, INCREMENT, id);
          void add(frozen);
          await cluster.sleep(headStartMs);
          machineOf(cluster, frozen).pause();
          await cluster.until(async () => (await add(other)).status === 200);
          machineOf(cluster, frozen).resume();
          await cluster.sleep(5_000);
        }
      }
      await expectEverywhere(cluster, calls);
    },
  );

  story(
    `${level}: a region that stands in keeps the level, and hands its clients back`,
    { level },
    async (cluster) => {
      const standsIn = (host) => cluster.running.get('B1').node.standsInForLiveRegion({ headers: { host } });
      await cluster.request('A1', 'POST', DOCS, { id: 'a', n: 0 }, KEYED);
      await expectEverywhere(cluster, 0);
      const heal = cluster.cut(['A1', 'A2'], level === 'Strong' ? [] : ['B1', 'B2', 'C1', 'C2']);
      const written = await cluster.request('A1', 'PATCH', `${DOCS}/a`, INCREMENT, KEYED);
      expect(written.status).toBe(200);
      for (const name of ['A1', 'A2']) machineOf(cluster, name).pause();
      await cluster.sleep(5_000);
      heal();
      expect(standsIn('A')).toBe(false);

      const session = { ...KEYED, host: 'A', 'x-ms-session-token': headerOf(written, 'x-ms-session-token') };
      const { status, body } = await cluster.request('B1', 'GET', `${DOCS}/a`, undefined, session);
      const allowed = { Strong: [1, 503], BoundedStaleness: [0, 404, 408], Session: [404] }[level] ?? [0];
      expect(status === 200 ? body.n : status).toBeOneOf(allowed);

      for (const name of ['A1', 'A2']) machineOf(cluster, name).resume();
      await cluster.until(() => standsIn('A'));
      expect(['B', 'B:443', 'global'].map(standsIn)).toEqual([false, false, false]);
      await expectEverywhere(cluster, 1);
    },
  );
}
