/** Connection strings and a first Node.js program for each API. */
import type { Api, Endpoint } from '../api/types.ts';

export interface Snippet {
  api: Api;
  connection: string;
  code: string;
}

/** What a program connects to. */
export interface Target extends Endpoint {
  /** In place of whatever key the server printed. */
  key: string;
  /** The endpoint is that of one region, from which a NoSQL client must not move to the first one. */
  isRegional: boolean;
  /** As `/dbs/DATABASE/colls/CONTAINER`. The Gremlin API cannot create one. */
  graph: string;
}

const quote = JSON.stringify;
const header = (name: string) => `// npm install ${name}\n// Save as app.mjs, and run: node app.mjs`;

/** Snippets for the APIs that listen. */
export function snippetsFor({ endpoint, apis = {}, key, isRegional, graph }: Target): Snippet[] {
  const { cassandra, gremlin } = apis;
  const sql = endpoint && `AccountEndpoint=${endpoint};AccountKey=${key};`;
  const mongo = apis.mongo?.replace(/:[^:@]*@/, `:${encodeURIComponent(key)}@`);
  const table = apis.table?.replace(/AccountKey=[^;]*/, `AccountKey=${key}`);
  const tls = cassandra?.tls ? '\n  sslOptions: {},' : '';
  const policy = isRegional
    ? '\n  connectionPolicy: { enableEndpointDiscovery: false }, // stays in this region'
    : '';
  const snippets: Partial<Snippet>[] = [
    {
      api: 'sql',
      connection: sql,
      code: `${header('@azure/cosmos')}
import { CosmosClient } from "@azure/cosmos";

const client = new CosmosClient({
  endpoint: ${quote(endpoint)},
  key: ${quote(key)},${policy}
});
const { database } = await client.databases.createIfNotExists({ id: "shop" });
const { container } = await database.containers.createIfNotExists({ id: "orders", partitionKey: "/id" });
await container.items.upsert({ id: "1", total: 42 });
console.log("total:", (await container.item("1", "1").read()).resource.total);`,
    },
    {
      api: 'mongo',
      connection: mongo,
      code: `${header('mongodb')}
import { MongoClient } from "mongodb";

const client = new MongoClient(${quote(mongo)});
const posts = client.db("blog").collection("posts");
await posts.insertOne({ title: "Hello" });
console.log("posts:", await posts.countDocuments());
await client.close();`,
    },
    {
      api: 'cassandra',
      connection: cassandra?.contactPoint,
      code: `${header('cassandra-driver')}
import cassandra from "cassandra-driver";

const client = new cassandra.Client({
  contactPoints: [${quote(cassandra?.contactPoint)}],
  localDataCenter: ${quote(cassandra?.localDataCenter)},
  credentials: { username: ${quote(cassandra?.username)}, password: ${quote(key)} },${tls}
});
for (const row of await client.execute("SELECT keyspace_name FROM system_schema.keyspaces"))
  console.log("keyspace:", row.keyspace_name);
await client.shutdown();`,
    },
    {
      api: 'gremlin',
      connection: gremlin,
      code: `${header('gremlin')}
import gremlin from "gremlin";

const graph = ${quote(graph)};
const client = new gremlin.driver.Client(${quote(gremlin)}, {
  authenticator: new gremlin.driver.auth.PlainTextSaslAuthenticator(graph, ${quote(key)}),
  mimeType: "application/vnd.gremlin-v2.0+json",
});
console.log("vertices:", (await client.submit("g.V().count()")).first());
await client.close();`,
    },
    {
      api: 'table',
      connection: table,
      code: `${header('@azure/data-tables')}
import { TableClient } from "@azure/data-tables";

const connection = ${quote(table)};
const client = TableClient.fromConnectionString(connection, "orders", { allowInsecureConnection: true });
await client.createTable();
await client.upsertEntity({ partitionKey: "eu", rowKey: "1", total: 42 });
console.log("total:", (await client.getEntity("eu", "1")).total);`,
    },
  ];
  return snippets.filter((snippet): snippet is Snippet => snippet.connection !== undefined);
}

/** The command that fetches the certificate, and how each language's client trusts it. */
export function trustLinesFor(endpoint: string): [label: string, line: string][] {
  const download = `curl ${endpoint.startsWith('https:') ? '--insecure ' : ''}-o ca.pem`;
  return [
    ['Download', `${download} ${new URL('_explorer/emulator.pem', endpoint)}`],
    ['JavaScript', 'NODE_EXTRA_CA_CERTS=ca.pem node app.mjs'],
    ['.NET', 'SSL_CERT_FILE=ca.pem dotnet run'],
    ['Java', 'keytool -importcert -cacerts -alias orrery -file ca.pem'],
    ['Python', 'REQUESTS_CA_BUNDLE=ca.pem SSL_CERT_FILE=ca.pem python app.py'],
    ['Go', 'SSL_CERT_FILE=ca.pem go run .'],
    ['Rust', 'SSL_CERT_FILE=ca.pem cargo run'],
  ];
}
