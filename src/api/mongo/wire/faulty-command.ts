/** Injected faults strike on the node that has the connection, before a command is passed to another node. */
import type { RequestFaults } from '../../protocol/index.ts';
import { collectionOf, faultOperationsOf, keysOf } from '../commands/command-subject.ts';
import { isSignedIn } from '../commands/dispatch.ts';
import { noteIfSlow } from '../commands/slow-report.ts';
import { errorReply } from '../error-reply.ts';
import { runCommand } from '../nodes/relay.ts';
import type { Reply, Request } from '../nodes/relayed-command.ts';
import { Operation } from '../operation.ts';

/** Like `runCommand`, while a rule is active. */
export function runUnderFaults(
  faults: RequestFaults,
  request: Request,
  loseReply: () => void,
): Promise<Reply> {
  const { services, client, command } = request;
  const operations = faultOperationsOf(command);
  if (operations.length === 0 || !isSignedIn(services, client)) return runCommand(request);
  const operation = new Operation(services, client, command);
  const containers = [{ database: operation.database, container: collectionOf(operation) }];
  const keys = () => keysOf(operation);
  return faults.strike(services, { api: 'mongo', containers, operations, keys, loseReply }).then(
    () => runCommand(request),
    (error: unknown) => {
      noteIfSlow(operation, undefined, error);
      return errorReply(error, services, command);
    },
  );
}
