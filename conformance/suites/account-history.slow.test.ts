import { expect } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';
import { managementClient, provide } from '../harness/provider.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { makeDataFolder, ServerProcess } from '../harness/server-process.ts';
import { sendTo } from '../harness/wire.ts';

const [{ sdk }] = SDKS;
const { test } = oneMachine('the tests restart their server');
const ACCOUNT = '/resourceGroups/orrery/providers/Microsoft.DocumentDB/databaseAccounts/orrery';

/** The changes that the feed of all versions reports for an item that is created and deleted. */
async function changesOf(container) {
  const feed = container.items.getChangeFeedIterator({
    changeFeedMode: sdk.ChangeFeedMode.AllVersionsAndDeletes,
    changeFeedStartFrom: sdk.ChangeFeedStartFrom.Now(),
  });
  await feed.readNext();
  await container.items.create({ id: 'x', pk: 'p' });
  await container.item('x', 'p').delete();
  return (await feed.readNext()).result.map(({ metadata }) => [
    metadata.operationType,
    metadata.partitionKey,
  ]);
}

const CHANGES = [
  ['create', undefined],
  ['delete', { pk: 'p' }],
];

test("the account's properties switch the feed of all versions on and off for every container", async () => {
  const server = await ServerProcess.start({ flags: ['--regions=West US', '--workers=2'] });
  const database = await makeDatabase(connect(sdk, server));
  const earlier = await makeContainer(database);
  const isShown = async () => (await sendTo(server.endpoint, 'GET /')).json.continuousBackupEnabled;
  const set = async (enableAllVersionsAndDeletesChangeFeed: boolean) => {
    const properties = { backupPolicy: { type: 'Continuous' }, enableAllVersionsAndDeletesChangeFeed };
    expect((await provide(server, 'PATCH', ACCOUNT, { properties })).status).toBe(200);
    await expect.poll(isShown).toBe(enableAllVersionsAndDeletesChangeFeed);
    const read = () => managementClient(server).databaseAccounts.get('orrery', 'orrery');
    await expect.poll(read).toMatchObject({ provisioningState: 'Succeeded' });
  };
  await expect(changesOf(earlier)).rejects.toThrow('--all-versions-feed');
  await set(true);
  await earlier.replace({ ...(await earlier.read()).resource, defaultTtl: -1 });
  for (const one of [earlier, await makeContainer(database)]) expect(await changesOf(one)).toEqual(CHANGES);
  await set(false);
  await expect(changesOf(earlier)).rejects.toThrow('--all-versions-feed');
  await server.dispose();
});

test('the account remembers --all-versions-feed, and an estimator can read from its ETags', async () => {
  const data = await makeDataFolder();
  await (await ServerProcess.start({ data, flags: ['--all-versions-feed'] })).stop();
  const server = await ServerProcess.start({ data });
  const container = await makeContainer(await makeDatabase(connect(sdk, server)));
  expect(await changesOf(container)).toEqual(CHANGES);
  const read = (mode: string, etag: string) =>
    sendTo(server.endpoint, `GET /${container.url}/docs`, undefined, {
      ...{ 'a-im': mode, 'if-none-match': etag },
      'x-ms-documentdb-partitionkeyrangeid': '0',
    });
  const { etag } = (await read('Full-Fidelity Feed', '*')).headers;
  await container.items.create({ id: 'later', pk: 'p' });
  expect((await read('Incremental feed', etag)).json.Documents).toMatchObject([{ id: 'later' }]);
  await server.dispose();
});
