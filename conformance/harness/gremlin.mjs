// Graphs on a running server, reached through the official clients.
import { CosmosClient } from '@azure/cosmos';
import gremlin from 'gremlin';

export { gremlin };

export const GRAPHSON_2 = 'application/vnd.gremlin-v2.0+json';
/** The default account key. */
export const KEY = 'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==';

/** Creates a container in the database `graphs`. Without `keyPath` it has no partition key. */
export async function createGraph(endpoint, id, keyPath, throughput) {
  const client = new CosmosClient({
    endpoint,
    key: KEY,
    connectionPolicy: { enableEndpointDiscovery: false },
  });
  const { database } = await client.databases.createIfNotExists({ id: 'graphs' });
  const partitionKey = keyPath ? { paths: [keyPath] } : { paths: ['/_partitionKey'], systemKey: true };
  return (await database.containers.create({ id, partitionKey, throughput })).container;
}

export function authenticatorFor(graph, key = KEY) {
  return new gremlin.driver.auth.PlainTextSaslAuthenticator(`/dbs/graphs/colls/${graph}`, key);
}

export function connect(url, graph, options) {
  return new gremlin.driver.Client(url, { authenticator: authenticatorFor(graph), ...options });
}

export async function submit(client, script, bindings, options) {
  return (await client.submit(script, bindings, options)).toArray();
}

/** The sentence inside the service's error text. */
export function reasonOf(error) {
  return /ExceptionMessage : \s*(.*)/.exec(error.message)?.[1] ?? error.message;
}
