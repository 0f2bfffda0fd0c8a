import { expect, onTestFinished } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';
import { provide } from '../harness/provider.ts';
import { connect, KEY, SDKS } from '../harness/sdks.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../harness/server-process.ts';

const [{ sdk }] = SDKS;
const PATIENTLY = { timeout: 20_000, interval: 200 };
const INDEX =
  '/resourceGroups/orrery/providers/Microsoft.DocumentDB/databaseAccounts/orrery/sqlDatabases/d/containers/i';

async function start(options = {}) {
  const server = await ServerProcess.start({ flags: ['--regions=West US'], ...options });
  const client = connect(sdk, server);
  onTestFinished(async () => {
    client.dispose();
    await server.stop();
  });
  const [source, index] = ['c', 'i'].map((id) => client.database('d').container(id));
  const query = 'SELECT VALUE [c._id, c.g] FROM c ORDER BY c._id';
  const rows = async () => (await index.items.query(query).fetchAll()).resources.join(' ');
  return { server, client, source, rows };
}

oneMachine('it restores and copies to further servers').test(
  'an index of the resource provider goes on after a restore, and in a copy',
  { timeout: 120_000 },
  async () => {
    const { server, client, source, rows } = await start();
    const { database } = await client.databases.create({ id: 'd' });
    await database.containers.create({ id: 'c', partitionKey: '/id' });
    await source.items.create({ id: 'a', g: 1 });
    const materializedViewDefinition = { sourceCollectionId: 'c', definition: 'select * from ROOT' };
    const resource = { id: 'i', partitionKey: { paths: ['/g'] }, materializedViewDefinition };
    await provide(server, 'PUT', INDEX, { properties: { resource } });
    const shown = async () =>
      (await provide(server, 'GET', INDEX)).properties?.resource.materializedViewDefinition;
    await expect.poll(shown, PATIENTLY).toMatchObject({ ...materializedViewDefinition, status: 'Active' });
    expect(await rows()).toBe('a,1');

    await source.items.upsert({ id: 'a', g: 2 });
    const folder = await makeDataFolder();
    const backup = ['backup', `--to=${folder}/b`, `--management=${server.management}`];
    expect(await runCommand(backup)).toMatchObject({ code: 0 });
    expect(await runCommand(['restore', `--from=${folder}/b`, `--data=${folder}/d`])).toMatchObject({
      code: 0,
    });
    const restored = await start({ data: `${folder}/d` });
    await restored.source.items.create({ id: 'b', g: 3 });
    await expect.poll(restored.rows, PATIENTLY).toBe('a,2 b,3');

    const copied = await start();
    const [from, to] = [restored, copied].map(
      (one) => `AccountEndpoint=${one.server.endpoint};AccountKey=${KEY};`,
    );
    const copy = ['copy', '--from', from, '--to', to, '--state', `${folder}/state.json`];
    expect(await runCommand(copy)).toMatchObject({ code: 0 });
    await expect.poll(copied.rows, PATIENTLY).toBe('a,2 b,3');
  },
);
