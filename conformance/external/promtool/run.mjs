// Prometheus's own checks of `/metrics`, the alert rules and the dashboard's queries.
// Needs: `promtool`, of Debian's `prometheus`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { CosmosClient } from '@azure/cosmos';
import { start } from '../../../dist/cli/library.js';
import { requireProgram } from '../../harness/requirements.mjs';
import { assertFiring } from './firing.mjs';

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

test('each alert rule fires on the metrics of its fault, and none on those of a healthy server', async (context) => {
  const rules = `${FOLDER}/prometheus-rules.yml`;
  const seen = new Set();
  const fires = (names, ...pages) => {
    assertFiring(rules, names, ...pages);
    for (const name of names) seen.add(name);
  };
  const server = await start({ regions: ['A', 'B'] });
  context.after(() => server.stop());
  const ask = (method, path, body) =>
    fetch(new URL(path, server.management), { method, body: JSON.stringify(body) });
  const scrape = async () => (await ask('GET', 'metrics')).text();
  const connectionPolicy = { enableEndpointDiscovery: false, retryOptions: { maxRetryAttemptCount: 0 } };
  const client = new CosmosClient({ connectionString: server.connectionString, connectionPolicy });
  context.after(() => client.dispose());
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  await ask('POST', 'faults/quiesce', {});
  const healthy = await scrape();
  fires([], healthy);
  fires(['OrreryMetricsAbsent'], '');

  const struck = async (effect, ms) => {
    await ask('POST', 'faults', { kind: 'request', match: {}, effect, ms, count: 1 });
    await container.items.upsert({ id: 'a' }).catch(() => undefined);
    return scrape();
  };
  const throttled = await struck('throttle');
  fires(['OrreryThrottling'], throttled, healthy);
  fires(['OrreryHighLatency'], await struck('delay', 50));
  const earlier = ['OrreryHighLatency', 'OrreryLowAvailability'];
  fires(earlier, await struck('unavailable'));

  await ask('POST', 'faults', { kind: 'cut', from: 'A', to: 'B' });
  await container.items.upsert({ id: 'b' });
  await setTimeout(62_000);
  fires([...earlier, 'OrreryLinkDown', 'OrreryReplicationLag'], await scrape());
  await ask('POST', 'faults/kill', { region: 'B' });
  fires([...earlier, 'OrreryRegionDown', 'OrreryReplicationLag'], await scrape());

  // These faults need a cluster, a disk of its own or a defect, so the test gives their gauges the value.
  const gauges = {
    OrreryConsistencyViolated: 'orrery_sla_consistency_ratio{region="C"} 0.99',
    OrreryDiskFull: 'orrery_disk_full{region="C"} 1',
    OrreryLogDamaged: 'orrery_log_damaged_segments{region="C"} 1',
    OrreryClockAhead: 'orrery_clock_correction_seconds{region="C"} 2',
    OrreryPostgresStandbyMissing: 'orrery_postgres_streaming_standbys{region="C"} 1',
    OrreryObjectStorageOutage: 'orrery_objects_outage_seconds{region="C"} 301',
    OrreryBackupOverdue: 'orrery_backup_age_seconds{} 7201\norrery_backup_age_limit_seconds{} 7200',
  };
  for (const [name, samples] of Object.entries(gauges)) {
    assert.match(healthy, new RegExp(`^# TYPE ${samples.split('{')[0]} gauge`, 'm'));
    fires([name], `${healthy}${samples}\n`);
  }
  assert.deepEqual(seen, new Set(readFileSync(rules, 'utf8').match(/(?<=alert: )\w+/g)));
});
