// `npm run test:external promtool`: Prometheus's own checks of `/metrics` and of `deploy/monitoring`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { CosmosClient } from '@azure/cosmos';
import { start } from '../../../dist/cli/library.js';
import { requireProgram } from '../../harness/requirements.mjs';

requireProgram('promtool', 'Debian has it in the package prometheus');

const FOLDER = fileURLToPath(new URL('../../../deploy/monitoring', import.meta.url));
const promtool = (args, input) => execFileSync('promtool', args, { input, encoding: 'utf8', stdio: 'pipe' });

test('promtool accepts the alert rules', () => {
  assert.match(promtool(['check', 'rules', '--lint-fatal', `${FOLDER}/prometheus-rules.yml`]), /SUCCESS/);
});

test("promtool accepts the dashboard's queries", (context) => {
  const { panels } = JSON.parse(readFileSync(`${FOLDER}/grafana-dashboard.json`, 'utf8'));
  const rules = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }, at) => ({ record: `panel:${at}`, expr: expr.replaceAll('$__rate_interval', '5m') }));
  const folder = mkdtempSync(`${tmpdir()}/orrery-promtool-`);
  context.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(`${folder}/rules.yml`, JSON.stringify({ groups: [{ name: 'panels', rules }] }));
  assert.match(promtool(['check', 'rules', `${folder}/rules.yml`]), /SUCCESS: [1-9]\d+ rules/);
});

test('promtool accepts the metrics of a server that has served requests', async (context) => {
  const server = await start({ regions: ['West US', 'North Europe'] });
  context.after(() => server.stop());
  const client = new CosmosClient(server.connectionString);
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  await container.items.create({ id: 'a' });
  client.dispose();
  const page = await (await fetch(new URL('metrics', server.management))).text();
  assert.match(page, /^orrery_request_duration_seconds_bucket/m);
  assert.equal(promtool(['check', 'metrics'], page), '');
});
