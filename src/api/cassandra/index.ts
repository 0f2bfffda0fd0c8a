/** The Cassandra API: CQL over the native protocol. */
import type { ApiContext, ConnectionApi } from '../protocol/index.ts';
import { CqlNode } from './cql-node.ts';
import { runStatement } from './run-statement.ts';
import { CqlConnection } from './wire/cql-connection.ts';

export function createCassandraApi(context: ApiContext): ConnectionApi {
  const node = new CqlNode(context);
  return {
    accept: (connection) => new CqlConnection(node, connection),
    runStatement: (statement) => runStatement(node, statement),
    close: () => node.close(),
  };
}
