/** The official clients, set up to show the type of each value. The console's tests read their edits with them. */
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import { Client } from 'cassandra-driver';
import { BSON, MongoClient } from 'mongodb';
import { connect, gremlin, submit } from './gremlin.mjs';

const { GraphSON3Reader, GraphSON3Writer } = gremlin.structure.io;

/** The driver would make a JavaScript number of every type. */
class TypedReader extends GraphSON3Reader {
  read(json) {
    const isScalar = json?.['@type'] !== undefined && typeof json['@value'] !== 'object';
    return isScalar ? `${json['@type']} ${json['@value']}` : super.read(json);
  }
}

class TypedWriter extends GraphSON3Writer {
  adaptObject(value) {
    return value?.['@type'] === undefined ? super.adaptObject(value) : value;
  }
}

/** The graph is `graphs/things`, and the table `things`. */
export function typedClients({ endpoint, key, apis }) {
  const cosmos = new CosmosClient({ endpoint, key, connectionPolicy: { enableEndpointDiscovery: false } });
  const mongo = new MongoClient(apis.mongo, { promoteValues: false, bsonRegExp: true });
  const { contactPoint, localDataCenter, username, password } = apis.cassandra;
  const cassandra = new Client({
    contactPoints: [contactPoint],
    localDataCenter,
    credentials: { username, password },
  });
  const graph = connect(apis.gremlin, 'things', {
    mimeType: 'application/vnd.gremlin-v3.0+json',
    reader: new TypedReader(),
    writer: new TypedWriter(),
    // The server spares this driver the types that its own reader lacks.
    enableUserAgentOnConnect: false,
  });
  return {
    cosmos,
    mongo,
    EJSON: BSON.EJSON,
    cql: async (text) => (await cassandra.execute(text)).rows,
    gremlin: (script, bindings?) => submit(graph, script, bindings),
    table: TableClient.fromConnectionString(apis.table, 'things', { allowInsecureConnection: true }),
    close: () => Promise.all([mongo.close(), cassandra.shutdown(), graph.isOpen && graph.close()]),
  };
}
