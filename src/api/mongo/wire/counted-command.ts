/** Counts a command on the node that has its connection, whichever node or region has run it. */
import { type Ending, isOwnLimit } from '../../../monitor/index.ts';
import { CODES, type Doc, firstName, type MaybeValue } from '../bson/index.ts';
import { containerIdOf } from '../catalog/namespace.ts';
import { isSignedIn } from '../commands/dispatch.ts';
import { firstErrorOf, isOnDocuments, isQuery } from '../commands/slow-report.ts';
import type { Reply, Request } from '../nodes/relayed-command.ts';

/** Any other error is the client's own, and counts as 400. */
const STATUSES = new Map<MaybeValue, number>([
  [CODES.Unauthorized, 403],
  [CODES.NotWritablePrimary, 403],
  [CODES.NotPrimaryNoSecondaryOk, 403],
  [CODES.NamespaceNotFound, 404],
  [CODES.MaxTimeMSExpired, 408],
  [CODES.WriteConcernFailed, 408],
  [CODES.DuplicateKey, 409],
  [CODES.WriteConflict, 409],
  [CODES.TooManyRequests, 429],
  [CODES.InternalError, 500],
  [CODES.HostUnreachable, 503],
  [CODES.ShutdownInProgress, 503],
]);

/** `run` never rejects. */
export function counted(request: Request, run: () => Promise<Reply>, isLost: () => boolean): Promise<Reply> {
  const { services, client, command } = request;
  const [counter, operation] = [services.slowLog?.requests, firstName(command) ?? ''];
  if (counter === undefined || !isOnDocuments(operation) || !isSignedIn(services, client)) return run();
  const [arrivalMs, before] = [counter.arrivalMs(), client.lastRequest];
  return run().then((reply) => {
    // Another node's reply stays encoded, but the statistics that come with it have its error.
    const last = client.lastRequest === before ? undefined : client.lastRequest;
    const error = reply instanceof Map ? firstErrorOf(reply) : last?.error;
    const { status, isOwnLimit } = isLost()
      ? LOST
      : endingOf(error, isQuery(operation) && command.has('maxTimeMS'));
    const kind = last?.isByKey ? 'read' : isQuery(operation) ? 'query' : 'write';
    const [database, container] = [textOf(command.get('$db')), collectionIn(command, operation)];
    const [charge, isUntimed] = [last?.charge ?? 0, last?.isAwaiting];
    counter.count({ database, container, operation, kind, status, isOwnLimit, charge, isUntimed }, arrivalMs);
    return reply;
  });
}

const LOST: Ending = { status: 503 };

/** `isLimitedQuery`: the client has given a query its own time, which the query may need more than. */
function endingOf(error: ReturnType<typeof firstErrorOf>, isLimitedQuery: boolean): Ending {
  if (error === undefined) return { status: 200 };
  const hasUsedItsTime = isLimitedQuery && error.code === CODES.MaxTimeMSExpired;
  return { status: STATUSES.get(error.code) ?? 400, isOwnLimit: hasUsedItsTime || isOwnLimit(error.message) };
}

function collectionIn(command: Doc, name: string): string {
  return containerIdOf(textOf(command.get(name === 'getMore' ? 'collection' : name)));
}

function textOf(value: MaybeValue): string {
  return typeof value === 'string' ? value : '';
}
