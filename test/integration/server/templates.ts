/** The parts of templates, and a server that deploys them. */
import { expect, vi } from 'vitest';
import { accountResourceId, groupId } from '../../../src/api/protocol/index.ts';
import { KEY, serve } from './managed-server.ts';

export const ACCOUNTS = 'Microsoft.DocumentDB/databaseAccounts';
export const GROUP = groupId('orrery');
export const OWN = accountResourceId('orrery');
export const DEPLOYMENTS = `${GROUP}/providers/Microsoft.Resources/deployments`;

export const bodyOf = (template, values = {}, more = {}) => {
  const parameters = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value }]));
  return {
    properties: { mode: 'Incremental', template: { resources: [], ...template }, parameters, ...more },
  };
};
export const resource = (type, name, more = {}) => ({ type, name, apiVersion: '2024-11-15', ...more });
export const database = (id, more = {}) =>
  resource(`${ACCOUNTS}/sqlDatabases`, `orrery/${id}`, { properties: { resource: { id } }, ...more });
export const account = (name, properties = {}) =>
  resource(ACCOUNTS, name, { properties: { locations: [{ locationName: 'westus' }], ...properties } });
export const nested = (name, template, parameters = {}) =>
  resource('Microsoft.Resources/deployments', name, {
    properties: {
      expressionEvaluationOptions: { scope: 'inner' },
      parameters,
      template: { resources: [], ...template },
    },
  });
export const output = (value, type = 'string') => ({ type, value });

export async function start(...flags) {
  const storage = flags.includes('--data') ? [] : ['--ephemeral'];
  const server = await serve(...storage, '--regions', 'West US', '--key', KEY, ...flags);
  const read = async (id, options = {}) => (await server.ask(`GET ${id}`, options)).json();
  async function deploy(body, name = 'd', deployments = DEPLOYMENTS) {
    const response = await server.ask(`PUT ${deployments}/${name}`, { body });
    expect(response.status, response.body).toBeLessThan(300);
    const state = async () => (await read(`${deployments}/${name}`)).properties;
    await vi.waitUntil(async () => (await state()).provisioningState !== 'Running', 60_000);
    return state();
  }
  return { ...server, read, deploy };
}
