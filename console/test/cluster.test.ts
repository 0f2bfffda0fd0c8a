import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { LAUNCH, ServerProcess } from '../../test/e2e/kit/server-process.ts';
import { freeAddress } from '../../test/kit/ports.mjs';
import { actionsOn } from './actions.ts';
import { inspect, inspectBothWidths, launchBrowser, openPage } from './browser.ts';

test("a cluster's console shows nodes and shards, reaches the data, and manages the account", async () => {
  const root = mkdtempSync(`${tmpdir()}/orrery-console-`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const address = await freeAddress();
  const init = [
    'init',
    root,
    '--log=file',
    `--key=${WELL_KNOWN_KEY}`,
    `--directory=node://${address}`,
    '--region=A=https://a.test',
  ];
  expect(await new ServerProcess(init, {}, LAUNCH, 'cluster').exited).toMatchObject({ code: 0 });
  const flags = [
    '--json',
    '--port=0',
    '--slow-ms=0',
    '--strict',
    '--log=file',
    `--advertise=${address}`,
    `--cluster=${root}/A.json`,
    `--data=${root}/data`,
  ];
  const node = new ServerProcess(flags, {}, LAUNCH, 'node');
  onTestFinished(() => node.stop('SIGKILL'));

  const problems = [];
  const page = await openPage(browser, problems);
  await page.goto(JSON.parse(await node.firstLine()).management);
  await page.getByRole('row', { name: `${address} (coordinator) Live Shard 0` }).waitFor();
  await inspect(page, 'cluster');
  await page.getByRole('button', { name: 'Load sample data' }).click();
  await page.getByText('Neptune').waitFor();
  const { act, see } = actionsOn(() => page);
  await act('New container', { API: ['table'], Name: 'moons', Scaling: ['autoscale'], Maximum: '2000' });
  await see('TablesDB / moons');
  await see('Table API · keys PartitionKey and RowKey');
  await page.getByRole('button', { name: 'Settings' }).click();
  await see('Autoscale up to 2,000 RU/s');
  await act('New container', { API: ['gremlin'], Database: 'sky', Name: 'stars' });
  await see('sky / stars');
  await page.getByRole('link', { name: 'Operations' }).click();
  await page.getByText('NoSQL query').first().waitFor();
  await page.getByRole('button', { name: 'Events' }).click();
  await page.getByText('No events').waitFor();
  await page.getByRole('button', { name: 'Audit log' }).click();
  await page.getByText('gremlinDatabases/sky/graphs/stars').first().waitFor();
  await page.getByRole('link', { name: 'Metrics' }).click();
  await page.getByText(`A, ${address}`).first().waitFor();
  await page.getByText(/^[1-9]\d* in this period/).waitFor();
  await inspectBothWidths(page, 'cluster-metrics');
  await page.getByRole('link', { name: 'Admin' }).click();
  await page.getByRole('button', { name: 'Roles' }).click();
  await page.getByText('Cosmos DB Built-in Data Reader').first().waitFor();
  await inspect(page, 'cluster-admin');
  await page.getByRole('button', { name: 'Backups' }).click();
  await inspect(page, 'cluster-backups');
  expect(problems).toEqual([]);
});
