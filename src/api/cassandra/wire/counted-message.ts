/** Counts a statement on the node that has its connection, whichever node or region has run it. */
import { type Ending, isOwnLimit } from '../../../monitor/index.ts';
import { type CqlError, errorKindOf } from '../errors.ts';
import type { BoundMessage, Message, Response } from './messages.ts';

const COUNTED: readonly unknown[] = ['select', 'insert', 'update', 'delete', 'batch'];
/** Any other error is the client's own, and counts as 400. */
const STATUSES: Partial<Record<CqlError['kind'], number>> = {
  unauthorized: 403,
  readTimeout: 408,
  writeTimeout: 408,
  overloaded: 429,
  server: 500,
  unavailable: 503,
};

export function endingOf(error: unknown): Ending {
  return { status: STATUSES[errorKindOf(error, true)] ?? 400, isOwnLimit: isOwnLimit(error) };
}

export function counted(
  { attempt }: Message,
  { request, statements }: BoundMessage,
  run: () => Promise<Response>,
): Promise<Response> {
  const counter = request.node.context.slowLog?.requests;
  const { table, source } = statements[0]?.plan ?? {};
  if (counter === undefined || table === undefined || source === undefined) return run();
  if (table.keyspace.isSystem || !COUNTED.includes(source.kind)) return run();
  const arrivalMs = counter.arrivalMs();
  const count = (ending: Ending | undefined, charge: number): void => {
    const { status = 200, isOwnLimit } = attempt.isReplyLost ? { status: 503 } : (ending ?? {});
    const { database, container } = table.path;
    const operation = statements.length > 1 ? 'batch' : source.kind;
    const kind = source.kind !== 'select' ? 'write' : request.examined <= 1 ? 'read' : 'query';
    counter.count({ database, container, operation, kind, status, isOwnLimit, charge }, arrivalMs);
  };
  const responding = run();
  responding.then(
    ({ ending, charge = 0 }) => count(ending, charge),
    (error: unknown) => count(endingOf(error), request.charge),
  );
  return responding;
}
