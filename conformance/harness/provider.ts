import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { CosmosDBManagementClient } from '@azure/arm-cosmosdb';
import { CosmosClient } from '@azure/cosmos';
import type { ServerProcess } from './server-process.ts';

export const SUBSCRIPTION = '00000000-0000-0000-0000-000000000000';

const credentialOf = (token: string) => ({
  getToken: async () => ({ token, expiresOnTimestamp: Date.now() + 3_600_000 }),
});

/** The unmodified management client, over HTTPS. */
export function managementClient(server: ServerProcess): CosmosDBManagementClient {
  return new CosmosDBManagementClient(credentialOf('any'), SUBSCRIPTION, {
    endpoint: server.management.replace('http:', 'https:'),
    tlsOptions: { ca: readFileSync(server.certificate) },
  });
}

export const locations = (...names: string[]) =>
  names.map((locationName, failoverPriority) => ({ locationName, failoverPriority }));

export const accountIn = (...names: string[]) => ({
  location: names[0],
  databaseAccountOfferType: 'Standard' as const,
  locations: locations(...names),
});

/** A request to a path below the subscription, for what the management client lacks. */
export async function provide(server: ServerProcess, method: string, path: string, body?: unknown) {
  const url = `${server.management}/subscriptions/${SUBSCRIPTION}${path}?api-version=2025-10-15`;
  const response = await fetch(url, { method, headers: server.signIn, body: JSON.stringify(body) });
  return {
    status: response.status,
    headers: response.headers,
    ...JSON.parse((await response.text()) || '{}'),
  };
}

export const POLICIES = '/providers/Microsoft.Authorization/policyAssignments';

export const policy = (definition: string, parameter: string, value: string[]) => ({
  properties: { policyDefinitionId: definition, parameters: { [parameter]: { value } } },
});

/** The plain-HTTP endpoint and the primary key of an account in the default group. */
export async function connectionOf({ databaseAccounts }: CosmosDBManagementClient, name: string) {
  const { documentEndpoint } = await databaseAccounts.get('orrery', name);
  const { primaryMasterKey: key } = await databaseAccounts.listKeys('orrery', name);
  return { endpoint: documentEndpoint.replace('https:', 'http:'), key };
}

/** A SQL client without a key. It sends tokens over HTTPS only. */
export function tokenClient(server: ServerProcess, token: string): CosmosClient {
  return new CosmosClient({
    endpoint: server.endpoint.replace('http:', 'https:'),
    agent: new Agent({ ca: readFileSync(server.certificate) }),
    aadCredentials: credentialOf(token),
  });
}
