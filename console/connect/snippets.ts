/** Connection strings and a first Node.js program for each API. */
import type { Api, Endpoint } from '../api/types.ts';

export interface Snippet {
  api: Api;
  connection: string;
  code: string;
}

const quote = JSON.stringify;

/** Snippets for the APIs that listen, with `key` in place of whatever key the server printed. */
export function snippetsFor({ endpoint, apis = {} }: Endpoint, key: string): Snippet[] {
  const { cassandra, gremlin } = apis;
  const sql = endpoint && `AccountEndpoint=${endpoint};AccountKey=${key};`;
  const mongo = apis.mongo?.replace(/:[^:@]*@/, `:${encodeURIComponent(key)}@`);
  const table = apis.table?.replace(/AccountKey=[^;]*/, `AccountKey=${key}`);
  const tls = cassandra?.tls ? '\n  sslOptions: {},' : '';
  const snippets: Partial<Snippet>[] = [
    {
      api: 'sql',
      connection: sql,
      code: `import { CosmosClient } from "@azure/cosmos";

const client = new CosmosClient(${quote(sql)});
const { database } = await client.databases.createIfNotExists({ id: "shop" });
const { container } = await database.containers.createIfNotExists({ id: "orders", partitionKey: "/id" });
await container.items.upsert({ id: "1", total: 42 });`,
    },
    {
      api: 'mongo',
      connection: mongo,
      code: `import { MongoClient } from "mongodb";

const client = new MongoClient(${quote(mongo)});
await client.db("blog").collection("posts").insertOne({ title: "Hello" });
await client.close();`,
    },
    {
      api: 'cassandra',
      connection: cassandra?.contactPoint,
      code: `import cassandra from "cassandra-driver";

const client = new cassandra.Client({
  contactPoints: [${quote(cassandra?.contactPoint)}],
  localDataCenter: ${quote(cassandra?.localDataCenter)},
  credentials: { username: ${quote(cassandra?.username)}, password: ${quote(key)} },${tls}
});
console.log((await client.execute("SELECT keyspace_name FROM system_schema.keyspaces")).rows);
await client.shutdown();`,
    },
    {
      api: 'gremlin',
      connection: gremlin,
      code: `import gremlin from "gremlin";

const graph = "/dbs/sample_graph/colls/planets"; // from the sample data
const client = new gremlin.driver.Client(${quote(gremlin)}, {
  authenticator: new gremlin.driver.auth.PlainTextSaslAuthenticator(graph, ${quote(key)}),
  mimeType: "application/vnd.gremlin-v2.0+json",
});
console.log((await client.submit("g.V().count()")).first());
await client.close();`,
    },
    {
      api: 'table',
      connection: table,
      code: `import { TableClient } from "@azure/data-tables";

const connection = ${quote(table)};
const client = TableClient.fromConnectionString(connection, "orders", { allowInsecureConnection: true });
await client.createTable();
await client.upsertEntity({ partitionKey: "eu", rowKey: "1", total: 42 });`,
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
