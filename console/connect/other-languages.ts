/** A first program for each API in C#, Python and Java. */
import type { Api } from '../api/types.ts';
import type { Target } from './snippets.ts';

const quote = JSON.stringify;

type Programs = Record<'C#' | 'Python' | 'Java', string>;

const dotnet = (...names: string[]) =>
  `// dotnet new console; ${names.map((name) => `dotnet add package ${name}`).join('; ')}
// Save as Program.cs, and run: dotnet run`;
const pip = (name: string) => `# pip install ${name}\n# Save as app.py, and run: python app.py`;
const maven = (name: string) =>
  `// Needs Java 25, and in lib/ the jars of ${name} and its dependencies
// Save as App.java, and run: java -cp "lib/*" App.java`;

function noSql({ endpoint = '', key, isRegional }: Target): Programs {
  // The Java client always uses TLS, and with preferred regions refuses an IP address.
  const secure = endpoint.replace(/^http:/, 'https:').replace('//127.0.0.1', '//localhost');
  const staying = (setting: string) => (isRegional ? setting : '');
  return {
    'C#': `${dotnet('Microsoft.Azure.Cosmos', 'Newtonsoft.Json')}
using Microsoft.Azure.Cosmos;

using var client = new CosmosClient(${quote(endpoint)}, ${quote(key)}${staying(',\n    new CosmosClientOptions { LimitToEndpoint = true }')});
Database database = await client.CreateDatabaseIfNotExistsAsync("shop");
Container orders = await database.CreateContainerIfNotExistsAsync("orders", "/id");
var order = await orders.UpsertItemAsync(new { id = "1", total = 42 });
Console.WriteLine($"total: {order.Resource.total}");`,
    Python: `${pip('azure-cosmos')}
from azure.cosmos import CosmosClient, PartitionKey

client = CosmosClient(${quote(endpoint)}, ${quote(key)}${staying(', enable_endpoint_discovery=False')})
database = client.create_database_if_not_exists("shop")
orders = database.create_container_if_not_exists("orders", PartitionKey("/id"))
orders.upsert_item({"id": "1", "total": 42})
print("total:", orders.read_item("1", "1")["total"])`,
    Java: `${maven('com.azure:azure-cosmos')}
// Trust the certificate first, as shown below
import com.azure.cosmos.CosmosClientBuilder;
import com.azure.cosmos.models.PartitionKey;

void main() {
    var builder = new CosmosClientBuilder().endpoint(${quote(secure)}).key(${quote(key)});
    try (var client = builder${staying('.endpointDiscoveryEnabled(false)')}.buildClient()) {
        client.createDatabaseIfNotExists("shop");
        client.getDatabase("shop").createContainerIfNotExists("orders", "/id");
        var orders = client.getDatabase("shop").getContainer("orders");
        orders.upsertItem(Map.of("id", "1", "total", 42));
        IO.println("total: " + orders.readItem("1", new PartitionKey("1"), Map.class).getItem().get("total"));
    }
}`,
  };
}

function mongo(connection: string): Programs {
  return {
    'C#': `${dotnet('MongoDB.Driver')}
using MongoDB.Bson;
using MongoDB.Driver;

var client = new MongoClient(${quote(connection)});
var posts = client.GetDatabase("blog").GetCollection<BsonDocument>("posts");
await posts.InsertOneAsync(new BsonDocument("title", "Hello"));
Console.WriteLine($"posts: {await posts.CountDocumentsAsync(new BsonDocument())}");`,
    Python: `${pip('pymongo')}
from pymongo import MongoClient

with MongoClient(${quote(connection)}) as client:
    client.blog.posts.insert_one({"title": "Hello"})
    print("posts:", client.blog.posts.count_documents({}))`,
    Java: `${maven('org.mongodb:mongodb-driver-sync')}
import com.mongodb.client.MongoClients;
import org.bson.Document;

void main() {
    try (var client = MongoClients.create(${quote(connection)})) {
        var posts = client.getDatabase("blog").getCollection("posts");
        posts.insertOne(new Document("title", "Hello"));
        IO.println("posts: " + posts.countDocuments());
    }
}`,
  };
}

function cassandra({ apis, key }: Target): Programs {
  const { contactPoint = '', localDataCenter, username, tls } = apis?.cassandra ?? {};
  const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(contactPoint) ?? [];
  const user = `${quote(username)}, ${quote(key)}`;
  const query = '"SELECT keyspace_name FROM system_schema.keyspaces"';
  return {
    'C#': `${dotnet('CassandraCSharpDriver')}
using Cassandra;

using var cluster = Cluster.Builder().AddContactPoint(${quote(host)}).WithPort(${port})
    .WithCredentials(${user})${tls ? '.WithSSL()' : ''}.Build();
foreach (var row in cluster.Connect().Execute(${query})) Console.WriteLine($"keyspace: {row[0]}");`,
    Python: `${pip('cassandra-driver')}
${tls ? 'import ssl\n' : ''}from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster

user = PlainTextAuthProvider(${user})
${tls ? 'tls = ssl.create_default_context()\n' : ''}with Cluster([${quote(host)}], port=${port}, auth_provider=user${tls ? ', ssl_context=tls' : ''}) as cluster:
    for row in cluster.connect().execute(${query}):
        print("keyspace:", row.keyspace_name)`,
    Java: `${maven('org.apache.cassandra:java-driver-core')}
import com.datastax.oss.driver.api.core.CqlSession;

void main() throws Exception {
    try (var session = CqlSession.builder().addContactPoint(new InetSocketAddress(${quote(host)}, ${port}))
            .withLocalDatacenter(${quote(localDataCenter)})${tls ? '.withSslContext(javax.net.ssl.SSLContext.getDefault())' : ''}
            .withAuthCredentials(${user}).build()) {
        for (var row : session.execute(${query}))
            IO.println("keyspace: " + row.getString(0));
    }
}`,
  };
}

function gremlin(url: string, target: Target): Programs {
  const { hostname, port, protocol } = new URL(url);
  const isSecure = protocol === 'wss:';
  const [host, number] = [quote(hostname), port || (isSecure ? 443 : 80)];
  const [graph, key] = [quote(target.graph), quote(target.key)];
  return {
    'C#': `${dotnet('Gremlin.Net')}
using Gremlin.Net.Driver;

using var client = new GremlinClient(new GremlinServer(${host}, ${number}, ${isSecure}, ${graph}, ${key}));
var count = await client.SubmitWithSingleResultAsync<long>("g.V().count()");
Console.WriteLine($"vertices: {count}");`,
    Python: `${pip('gremlinpython')}
from gremlin_python.driver.client import Client

client = Client(${quote(url)}, "g", username=${graph}, password=${key})
print("vertices:", client.submit("g.V().count()").all().result()[0])
client.close()`,
    Java: `${maven('org.apache.tinkerpop:gremlin-driver')}
import org.apache.tinkerpop.gremlin.driver.Cluster;

void main() {
    var cluster = Cluster.build(${host}).port(${number}).enableSsl(${isSecure}).credentials(${graph}, ${key}).create();
    IO.println("vertices: " + cluster.connect().submit("g.V().count()").one().getLong());
    cluster.close();
}`,
  };
}

function table(connection: string): Programs {
  return {
    'C#': `${dotnet('Azure.Data.Tables')}
using Azure.Data.Tables;

var client = new TableClient(${quote(connection)}, "orders");
await client.CreateIfNotExistsAsync();
await client.UpsertEntityAsync(new TableEntity("eu", "1") { ["total"] = 42 });
TableEntity order = await client.GetEntityAsync<TableEntity>("eu", "1");
Console.WriteLine("total: " + order["total"]);`,
    Python: `${pip('azure-data-tables')}
from azure.data.tables import TableServiceClient

service = TableServiceClient.from_connection_string(${quote(connection)})
orders = service.create_table_if_not_exists("orders")
orders.upsert_entity({"PartitionKey": "eu", "RowKey": "1", "total": 42})
print("total:", orders.get_entity("eu", "1")["total"])`,
    Java: `${maven('com.azure:azure-data-tables')}
import com.azure.data.tables.TableServiceClientBuilder;
import com.azure.data.tables.models.TableEntity;

void main() {
    var service = new TableServiceClientBuilder().connectionString(${quote(connection)}).buildClient();
    service.createTableIfNotExists("orders");
    var orders = service.getTableClient("orders");
    orders.upsertEntity(new TableEntity("eu", "1").addProperty("total", 42));
    IO.println("total: " + orders.getEntity("eu", "1").getProperty("total"));
}`,
  };
}

export function otherPrograms(api: Api, connection: string, target: Target): Programs {
  if (api === 'sql') return noSql(target);
  if (api === 'cassandra') return cassandra(target);
  return api === 'gremlin' ? gremlin(connection, target) : { mongo, table }[api](connection);
}
