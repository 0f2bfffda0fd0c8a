import { Client, policies } from 'cassandra-driver';
import { afterAll } from 'vitest';

export const CREATE_KEYSPACE =
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";

/** Makes drivers from the ready line's settings, and shuts them down after the suite. */
export function cassandraClients() {
  const clients: Client[] = [];
  afterAll(() => Promise.all(clients.map((client) => client.shutdown())));
  return ({ contactPoint, localDataCenter, username, password }, options = {}) => {
    const client = new Client({
      contactPoints: [contactPoint],
      localDataCenter,
      credentials: { username, password },
      queryOptions: { prepare: true },
      socketOptions: { connectTimeout: 30_000 },
      policies: { reconnection: new policies.reconnection.ConstantReconnectionPolicy(100) },
      ...options,
    });
    clients.push(client);
    return client;
  };
}
