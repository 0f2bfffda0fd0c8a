/** A first program for each API in C#, Python and Java. */
import type { Api, Endpoint } from '../api/types.ts';

const quote = JSON.stringify;
const GRAPH = '"/dbs/sample_graph/colls/planets"';

type Programs = Record<'C#' | 'Python' | 'Java', string>;

function noSql(endpoint: string, key: string): Programs {
  // The Java client always uses TLS, and with preferred regions refuses an IP address.
  const secure = endpoint.replace(/^http:/, 'https:').replace('//127.0.0.1', '//localhost');
  return {
    'C#': `// dotnet add package Microsoft.Azure.Cosmos; dotnet add package Newtonsoft.Json
using Microsoft.Azure.Cosmos;

using var client = new CosmosClient(${quote(endpoint)}, ${quote(key)});
Database database = await client.CreateDatabaseIfNotExistsAsync("shop");
Container orders = await database.CreateContainerIfNotExistsAsync("orders", "/id");
await orders.UpsertItemAsync(new { id = "1", total = 42 });`,
    Python: `# pip install azure-cosmos
from azure.cosmos import CosmosClient, PartitionKey

client = CosmosClient(${quote(endpoint)}, ${quote(key)})
database = client.create_database_if_not_exists("shop")
orders = database.create_container_if_not_exists("orders", PartitionKey("/id"))
orders.upsert_item({"id": "1", "total": 42})`,
    Java: `// com.azure:azure-cosmos
import com.azure.cosmos.CosmosClientBuilder;
import java.util.Map;

try (var client = new CosmosClientBuilder().endpoint(${quote(secure)}).key(${quote(key)}).buildClient()) {
    client.createDatabaseIfNotExists("shop");
    client.getDatabase("shop").createContainerIfNotExists("orders", "/id");
    client.getDatabase("shop").getContainer("orders").upsertItem(Map.of("id", "1", "total", 42));
}`,
  };
}

function mongo(connection: string): Programs {
  return {
    'C#': `// dotnet add package MongoDB.Driver
using MongoDB.Bson;
using MongoDB.Driver;

var client = new MongoClient(${quote(connection)});
var posts = client.GetDatabase("blog").GetCollection<BsonDocument>("posts");
await posts.InsertOneAsync(new BsonDocument("title", "Hello"));`,
    Python: `# pip install pymongo
from pymongo import MongoClient

with MongoClient(${quote(connection)}) as client:
    client.blog.posts.insert_one({"title": "Hello"})`,
    Java: `// org.mongodb:mongodb-driver-sync
import com.mongodb.client.MongoClients;
import org.bson.Document;

try (var client = MongoClients.create(${quote(connection)})) {
    client.getDatabase("blog").getCollection("posts").insertOne(new Document("title", "Hello"));
}`,
  };
}

function cassandra({ apis }: Endpoint, key: string): Programs {
  const { contactPoint = '', localDataCenter, username, tls } = apis?.cassandra ?? {};
  const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(contactPoint) ?? [];
  const user = `${quote(username)}, ${quote(key)}`;
  const query = '"SELECT keyspace_name FROM system_schema.keyspaces"';
  return {
    'C#': `// dotnet add package CassandraCSharpDriver
using Cassandra;

using var cluster = Cluster.Builder().AddContactPoint(${quote(host)}).WithPort(${port})
    .WithCredentials(${user})${tls ? '.WithSSL()' : ''}.Build();
foreach (var row in cluster.Connect().Execute(${query})) Console.WriteLine(row[0]);`,
    Python: `# pip install cassandra-driver
${tls ? 'import ssl\n' : ''}from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster

user = PlainTextAuthProvider(${user})
${tls ? 'tls = ssl.create_default_context()\n' : ''}with Cluster([${quote(host)}], port=${port}, auth_provider=user${tls ? ', ssl_context=tls' : ''}) as cluster:
    print(cluster.connect().execute(${query}).all())`,
    Java: `// org.apache.cassandra:java-driver-core
import com.datastax.oss.driver.api.core.CqlSession;
import java.net.InetSocketAddress;

try (var session = CqlSession.builder().addContactPoint(new InetSocketAddress(${quote(host)}, ${port}))
        .withLocalDatacenter(${quote(localDataCenter)})${tls ? '.withSslContext(javax.net.ssl.SSLContext.getDefault())' : ''}
        .withAuthCredentials(${user}).build()) {
    session.execute(${query}).forEach(row -> System.out.println(row.getString(0)));
}`,
  };
}

function gremlin(url: string, key: string): Programs {
  const { hostname, port, protocol } = new URL(url);
  const isSecure = protocol === 'wss:';
  const [host, number] = [quote(hostname), port || (isSecure ? 443 : 80)];
  return {
    'C#': `// dotnet add package Gremlin.Net
using Gremlin.Net.Driver;

using var client = new GremlinClient(new GremlinServer(${host}, ${number}, ${isSecure}, ${GRAPH}, ${quote(key)}));
Console.WriteLine(await client.SubmitWithSingleResultAsync<long>("g.V().count()"));`,
    Python: `# pip install gremlinpython
from gremlin_python.driver.client import Client

client = Client(${quote(url)}, "g", username=${GRAPH}, password=${quote(key)})
print(client.submit("g.V().count()").all().result())
client.close()`,
    Java: `// org.apache.tinkerpop:gremlin-driver
import org.apache.tinkerpop.gremlin.driver.Cluster;

var cluster = Cluster.build(${host}).port(${number}).enableSsl(${isSecure}).credentials(${GRAPH}, ${quote(key)}).create();
System.out.println(cluster.connect().submit("g.V().count()").one().getLong());
cluster.close();`,
  };
}

function table(connection: string): Programs {
  return {
    'C#': `// dotnet add package Azure.Data.Tables
using Azure.Data.Tables;

var client = new TableClient(${quote(connection)}, "orders");
await client.CreateIfNotExistsAsync();
await client.UpsertEntityAsync(new TableEntity("eu", "1") { ["total"] = 42 });`,
    Python: `# pip install azure-data-tables
from azure.data.tables import TableServiceClient

service = TableServiceClient.from_connection_string(${quote(connection)})
service.create_table_if_not_exists("orders").upsert_entity({"PartitionKey": "eu", "RowKey": "1", "total": 42})`,
    Java: `// com.azure:azure-data-tables
import com.azure.data.tables.TableServiceClientBuilder;
import com.azure.data.tables.models.TableEntity;

var service = new TableServiceClientBuilder().connectionString(${quote(connection)}).buildClient();
service.createTableIfNotExists("orders");
service.getTableClient("orders").upsertEntity(new TableEntity("eu", "1").addProperty("total", 42));`,
  };
}

export function otherPrograms(api: Api, connection: string, place: Endpoint, key: string): Programs {
  if (api === 'sql') return noSql(place.endpoint ?? '', key);
  if (api === 'cassandra') return cassandra(place, key);
  return api === 'gremlin' ? gremlin(connection, key) : { mongo, table }[api](connection);
}
