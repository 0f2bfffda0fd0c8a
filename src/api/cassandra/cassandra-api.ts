import { withForwardableWrites } from '../../engine/index.ts';
import type { ApiContext, ConnectionApi } from '../protocol/index.ts';
import { CqlNode } from './cql-node.ts';
import { truncationProofEngine } from './rows/truncation.ts';
import { runStatement } from './run-statement.ts';
import { CqlConnection } from './wire/cql-connection.ts';
import { type ForwardedMessage, serveForwarded } from './wire/forwarded-messages.ts';

/** The Cassandra API of one region. */
export function createCassandraApi(context: ApiContext): ConnectionApi {
  const node = new CqlNode({ ...context, engine: truncationProofEngine(context) });
  const forOtherRegions = new CqlNode(
    { ...context, engine: withForwardableWrites(node.context.engine) },
    node,
  );
  return {
    accept: (connection) => new CqlConnection(node, connection),
    runStatement: (statement) => runStatement(node, statement),
    serveForwarded: (message) => serveForwarded(forOtherRegions, message as ForwardedMessage),
    close: () => node.close(),
  };
}
