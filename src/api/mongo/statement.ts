/** Statements in Extended JSON: a filter, a pipeline or a command document. */

import { type Json, type Steps, WorkBudget } from '../../base/index.ts';
import type { Throughput } from '../../resource/index.ts';
import {
  forwardStatement,
  runTransfer,
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
} from '../protocol/index.ts';
import {
  type Doc,
  decodeSteps,
  doc,
  encodeDocument,
  extendedJsonSteps,
  extendedTextSteps,
  firstName,
  fromItemText,
  isDoc,
  MongoError,
  parseExtendedSteps,
  toTypedText,
  type Value,
} from './bson/index.ts';
import { containerIdOf } from './catalog/namespace.ts';
import { writtenPath } from './catalog/written-path.ts';
import type { Client } from './client.ts';
import { execute, isCommandName } from './commands/dispatch.ts';
import { listAsRunning } from './commands/operations.ts';
import { noteIfSlow } from './commands/slow-report.ts';
import { Fields } from './fields.ts';
import { decoded, runCommand } from './nodes/relay.ts';
import { payloadOf } from './nodes/relayed-command.ts';
import { Operation, type Services } from './operation.ts';
import { asTransient, DocumentTransfer, type RunCommand } from './transfer.ts';
import { reasonIn } from './write/decided-commands.ts';
import { claimsValues } from './write/deciding.ts';

export async function runStatement(services: Services, statement: Statement): Promise<StatementResult> {
  const { transfer } = statement;
  const budget = new WorkBudget(services.scheduler);
  const show = (rows: Value[]) =>
    budget.finish<Json[]>(statement.isTyped ? extendedTextSteps(rows, toTypedText) : extendedJsonSteps(rows));
  try {
    if (statement.isStored) return { rows: await show([fromItemText(statement.text)]), charge: 0 };
    const run: RunCommand = (command, throughput) => runInDatabase(services, statement, command, throughput);
    const loaded = transfer?.action === 'write' ? await forwardTransfer(services, statement) : undefined;
    if (loaded !== undefined) return loaded;
    if (transfer)
      return await runTransfer(
        services.engine,
        new DocumentTransfer(services, statement, run),
        statement,
        transfer,
      );
    const command = await budget.finish(commandOf(statement));
    const path = writtenPath(new Map(command).set('$db', statement.database));
    const subject = path && { path, isSerial: reasonIn(services, command, path) !== undefined };
    const forwarded = subject && (await forwardStatement(services, { api: 'mongo', statement, subject }));
    if (forwarded !== undefined) return forwarded;
    const { reply, charge } = await run(command);
    const failure = reply.documents('writeErrors')?.[0];
    if (failure !== undefined) throw new StatementError(String(failure.get('errmsg')));
    const cursor = reply.nested('cursor');
    const rows = cursor?.array('firstBatch') ?? cursor?.array('nextBatch') ?? [reply.body.set('ok', 1)];
    const count = Number(command.get('afterCount') ?? 0) + rows.length;
    const continuation = cursor?.count('id')
      ? `${cursor.count('id')}+${count}:${cursor.string('ns')}`
      : undefined;
    return { rows: await show(rows), charge, continuation };
  } catch (error) {
    if (!(error instanceof MongoError || error instanceof SyntaxError)) throw error;
    const transient = transfer && error instanceof MongoError ? asTransient(error) : error;
    if (transient !== error) throw transient;
    if (statement.isReadOnly && error instanceof MongoError && error.codeName === 'Unauthorized')
      throw new StatementWriteError(error.message);
    const position = /at position (\d+)/.exec(error.message)?.[1];
    throw new StatementError(error.message, position === undefined ? undefined : Number(position));
  }
}

/** A batch of an import or copy may give its documents unique values. It goes to their decider as a whole. */
async function forwardTransfer(
  services: Services,
  statement: Statement,
): Promise<StatementResult | undefined> {
  const path = { database: statement.database, container: containerIdOf(statement.container) };
  const collection = services.catalog.findAny(path);
  // A measurement is replaced under a filter on its time.
  const hasConditions = claimsValues(collection) || collection?.timeSeries !== undefined;
  if (!hasConditions || !services.forwarder?.decidesConditions(path)) return undefined;
  return forwardStatement(services, { api: 'mongo', statement, subject: { path, isSerial: true } });
}

async function runInDatabase(
  services: Services,
  statement: Statement,
  command: Doc,
  throughput: Throughput | undefined,
): ReturnType<RunCommand> {
  const body = command
    .set('$db', statement.database || 'admin')
    .set('$readPreference', doc({ mode: 'nearest' }));
  const client: Client = {
    isVouchedFor: true,
    isLenient: statement.isLenient,
    throughput,
    id: 0,
    host: 'localhost',
    peer: '',
    key: { key: '', isReadOnly: statement.isReadOnly === true },
  };
  const operation = new Operation(services, client, body);
  if (statement.transaction !== undefined) operation.snapshot = readingFrom(services, statement.transaction);
  // A cursor has its node. Any other command runs here, since a relay would drop its snapshot.
  const isRelayed = firstName(command) === 'getMore' && services.nodes.all.length > 0;
  const result = await (isRelayed ? executeOnItsNode(operation) : executeNoted(operation));
  // The reply may hold documents that are already encoded.
  const decoding = decodeSteps(encodeDocument(result), { containers: Infinity }, 'document');
  const reply = await new WorkBudget(services.scheduler).finish(decoding);
  return { reply: new Fields('reply', reply), charge: operation.charge };
}

/** The snapshot that an export has opened. */
function readingFrom({ engine: { items } }: Services, transaction: string): Operation['snapshot'] {
  return {
    scan: (request) => items.scan({ ...request, transaction }),
    readMany: (request) => items.readMany({ ...request, transaction }),
  };
}

function* commandOf({ container, text, continuation }: Statement): Steps<Doc> {
  if (continuation !== undefined) {
    const [, id = '0', count = 0, collection] =
      /^(\d{1,16})\+(\d{1,15}):[^.]*\.(.*)$/s.exec(continuation) ?? [];
    return doc({ getMore: BigInt(id), collection, batchSize: 100, afterCount: Number(count) });
  }
  const value = yield* parseExtendedSteps(text.trim() === '' ? '{}' : text);
  if (Array.isArray(value)) return doc({ aggregate: container || 1, pipeline: value, cursor: {} });
  if (!isDoc(value)) throw new StatementError('A statement is a filter, a pipeline or a command document.');
  const name = firstName(value) ?? '';
  // `{"count": 5}` filters by a field; `{"count": "orders"}` is a command.
  const isCommand =
    isCommandName(name) && (typeof value.get(name) === 'string' || /[A-Z]|^(ping|hello|explain)$/.test(name));
  return isCommand || container === '' ? value : doc({ find: container, filter: value });
}

/** In a cluster, the request for a statement's next page may reach another node than that of its cursor. */
async function executeOnItsNode(operation: Operation): Promise<Doc> {
  const { services, client, body: command } = operation;
  const payload = payloadOf(command);
  const reply = decoded(await runCommand({ services, client, command, payload }));
  if (reply.has('code')) throw new StatementError(String(reply.get('errmsg')));
  operation.charge = client.lastRequest?.charge ?? 0;
  return reply;
}

async function executeNoted(operation: Operation): Promise<Doc> {
  const unlist = listAsRunning(operation);
  let reply: Doc | undefined;
  try {
    reply = await execute(operation);
    await operation.services.nodes.spreadCatalog();
    return reply;
  } finally {
    unlist?.();
    noteIfSlow(operation, reply);
  }
}
