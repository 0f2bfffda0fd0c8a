import { withForwardableWrites } from '../../engine/index.ts';
import type { ApiContext, ConnectionApi } from '../protocol/index.ts';
import { CqlNode } from './cql-node.ts';
import { truncationProofEngine } from './rows/truncation.ts';
import { runStatement } from './run-statement.ts';
import { CqlConnection } from './wire/cql-connection.ts';
import {
  type ForwardedMessage,
  type PartitionWrite,
  serveForwarded,
  servePartitionWrite,
} from './wire/forwarded-messages.ts';

/** The Cassandra API of one region. */
export function createCassandraApi(context: ApiContext): ConnectionApi {
  const engine = truncationProofEngine(context);
  // It runs the sweeps too, which a reader of the change feed may start in a region that takes no writes.
  const forOtherRegions = new CqlNode({ ...context, engine: withForwardableWrites(engine) });
  const node = new CqlNode({ ...context, engine }, forOtherRegions);
  return {
    accept: (connection) => new CqlConnection(node, connection),
    runStatement: (statement) => runStatement(node, statement),
    serveForwarded: (message) => serveForwarded(forOtherRegions, message as ForwardedMessage),
    answerNode(message) {
      const write = message as PartitionWrite;
      return servePartitionWrite(write.isForwarded ? forOtherRegions : node, write);
    },
    noteFeedRead: (path) => node.sweeps.audit(path),
    close: () => node.close(),
  };
}
