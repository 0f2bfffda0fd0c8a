import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { orrery } from './kit/copy-accounts.ts';
import { ServerProcess } from './kit/server-process.ts';

test('a failed first start leaves no account, and the next deploys a template as Azure spells it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-first-'));
  const flags = ['--data', join(folder, 'new'), '--port', '0', '--json'];
  expect((await orrery('start', [...flags, '--seed', join(folder, 'absent')])).code).toBe(1);
  const server = new ServerProcess([...flags, '--regions', 'westus,Wset Europe', '--skip-foreign-resources']);
  onTestFinished(() => server.stop().then(() => rm(folder, { recursive: true })));
  const { regions, management, resourceId } = JSON.parse(await server.firstLine());
  expect(regions.map(({ name }) => name)).toEqual(['West US', 'Wset Europe']);
  expect(server.stderr).toContain("did you mean 'West Europe'?");
  const call = async (id, method = 'GET', body?) => {
    const url = `${management}${id.slice(1)}?api-version=2025-10-15`;
    return (await fetch(url, { method, body: JSON.stringify(body) })).json();
  };
  const type = 'Microsoft.DocumentDB/databaseAccounts/sqlDatabases';
  const properties = { Resource: { ID: 'd' }, options: { Throughput: 1200 } };
  const resources = [
    { type, name: 'orrery/d', apiVersion: '2025-10-15', properties },
    { type: 'Microsoft.Security/advancedThreatProtectionSettings', name: 'current', scope: resourceId },
  ];
  const deployment = resourceId.replace(/Microsoft.DocumentDB.*/, 'Microsoft.Resources/deployments/t');
  await call(deployment, 'PUT', { properties: { template: { resources } } });
  await expect
    .poll(async () => (await call(deployment)).properties, { timeout: 10_000 })
    .toMatchObject({ provisioningState: 'Succeeded', diagnostics: [{ code: 'ResourceSkipped' }] });
  expect((await call(`${resourceId}/sqlDatabases/d`)).properties.options).toEqual({ throughput: 1200 });
});
