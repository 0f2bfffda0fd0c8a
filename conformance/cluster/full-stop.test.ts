/** `npm run test:cluster -- --full-stop FOLDER`: an upgrade from a release before the previous one. */
import { expect, test } from 'vitest';
import { CLUSTER_VERSION } from '../../src/account/index.ts';
import { change, createSchema, insert, observe } from '../fixtures/five-apis.ts';
import { createBank, observeBank, transfer } from '../fixtures/transactions.ts';
import { until } from './real-cluster.ts';
import {
  announce,
  atNode,
  eventually,
  expectCleanLogs,
  expectReleaseKeptOut,
  logOf,
  ORDER,
  programOf,
  startRelease,
  startWith,
  versionAt,
} from './upgrade-steps.ts';

const [FIRST, LAST] = [ORDER[0], ORDER.at(-1)];

test('a node waits beside older ones, and a full stop upgrades the cluster', {
  timeout: 600_000,
}, async () => {
  const cluster = await startRelease();
  const { local } = cluster;
  await atNode(cluster, LAST, async (clients) => {
    await createSchema(clients);
    for (let n = 0; n < 8; n++) await insert(clients, n);
  });
  const settle = async () => {
    await local.nodes.checkHealth();
    await until(() => local.isReady());
  };

  announce(`starting this build on ${FIRST}, which must wait`);
  await programOf(cluster, FIRST).stop();
  startWith(cluster, FIRST, 'this');
  await until(() => /an older release runs on .*, so this node waits/.test(logOf(cluster, FIRST)));
  await atNode(cluster, LAST, (clients) => insert(clients, 8));
  await local.nodes.checkHealth();
  expect([local.nodes.all[0].health, await versionAt(cluster, FIRST)]).toEqual(['alive', null]);
  // The waiting node has written nothing that its own release refuses.
  await programOf(cluster, FIRST).stop();
  startWith(cluster, FIRST, 'release');
  await settle();
  const before = await atNode(cluster, LAST, observe);
  await eventually(async () => expect(await atNode(cluster, FIRST, observe)).toEqual(before));

  announce('stopping all nodes, and starting them with this build');
  await Promise.all(ORDER.map((name) => programOf(cluster, name).stop()));
  for (const name of ORDER) startWith(cluster, name, 'this');
  await settle();
  announce('reading and writing through the upgraded nodes');
  for (const name of ORDER) {
    await until(async () => (await versionAt(cluster, name)) === CLUSTER_VERSION);
    expect(await atNode(cluster, name, observe)).toEqual(before);
  }

  const written = await atNode(cluster, FIRST, async (clients) => {
    // Only a rebuilt index answers this without loading every document.
    const query = clients.users.find({}, { sort: { group: 1, n: -1 }, limit: 1 });
    await eventually(async () =>
      expect((await query.explain('executionStats')).executionStats.totalDocsExamined).toBe(1),
    );
    await change(clients, 1);
    await createBank(clients);
    await transfer(clients, 5);
    return [await observe(clients), await observeBank(clients)];
  });
  const read = async (clients) => [await observe(clients), await observeBank(clients)];
  await eventually(async () => expect(await atNode(cluster, LAST, read)).toEqual(written));
  expectCleanLogs(cluster);
  await expectReleaseKeptOut(cluster, LAST);
});
