/** Filters and writes over `POST /_statements/table`. The statement's container is the table. */
import { isJsonObject, type Json } from '../../base/index.ts';
import { checkThroughput, type Throughput } from '../../resource/index.ts';
import {
  type ApiContext,
  runTransfer,
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
} from '../protocol/index.ts';
import { isSerial } from './commit.ts';
import { encodeToken } from './continuation.ts';
import { Entity } from './entity.ts';
import { checkKey, checkStrictEntity, readProperties } from './entity-reader.ts';
import { TableError } from './errors.ts';
import type { Meter } from './exchange.ts';
import { parseFilter } from './filter-parser.ts';
import { entityMembers } from './odata-writer.ts';
import { queryPage } from './query.ts';
import { keyOfTokens } from './reads.ts';
import { noteIfSlow } from './slow-report.ts';
import { addTable } from './tables.ts';
import { EntityTransfer } from './transfer.ts';
import { decide, targetOf, type Write } from './writes.ts';

const PAGE_SIZE = 100;
const WRITES_MAX = 100;

export async function runStatement(context: ApiContext, statement: Statement): Promise<StatementResult> {
  try {
    const { transfer } = statement;
    if (transfer)
      return await runTransfer(context.engine, new EntityTransfer(context, statement), statement, transfer);
    const result = await runnerOf(statement)(context, statement);
    return statement.isTyped
      ? result
      : { ...result, rows: result.rows.map((row) => JSON.parse(String(row))) };
  } catch (error) {
    throw error instanceof TableError ? new StatementError(error.message, error.position) : error;
  }
}

function runnerOf({ isStored, write }: Statement): typeof runFilter {
  if (isStored) return showStored;
  if (write === undefined) return runFilter;
  return write === 'create' ? runCreate : runWrites;
}

async function showStored(_context: ApiContext, statement: Statement): Promise<StatementResult> {
  const entity = new Entity(Buffer.from(statement.text));
  if (typeof entity.partitionKey !== 'string') throw new StatementError("A stored entity has a '$pk'.");
  return { rows: [textOf(entity, statement)], charge: 0 };
}

async function runCreate({ engine }: ApiContext, statement: Statement): Promise<StatementResult> {
  if (statement.isReadOnly) throw new StatementWriteError('A read-only request cannot create a table.');
  const [match, kind, units] = /^(?:(manual|autoscale) (\d{1,9}))?$/.exec(statement.text) ?? [];
  if (match === undefined)
    throw new StatementError("The text must be empty, 'manual N' or 'autoscale N', with N in RU/s.");
  const rate = Number(units);
  const throughput: Throughput =
    kind === 'manual' ? { kind, throughput: rate } : { kind: 'autoscale', maxThroughput: rate };
  await addTable(engine, statement.container, kind === undefined ? undefined : checkThroughput(throughput));
  return { rows: [], charge: 0 };
}

function textOf(entity: Entity, { isTyped }: Statement): string {
  if (!isTyped) return `{${entityMembers(entity, 'none')}}`;
  return `{"odata.etag":${JSON.stringify(entity.etag)},${entityMembers(entity, 'strings and doubles')}}`;
}

async function runFilter(context: ApiContext, statement: Statement): Promise<StatementResult> {
  const meter: Meter = { arrivedMs: context.runtime.monotonicMs(), charge: 0 };
  try {
    const [partition, row] = statement.continuation?.split(' ', 2) ?? [];
    meter.condition = parseFilter(statement.text);
    const { rows, next, charge, examined } = await queryPage(context, {
      table: statement.container,
      condition: meter.condition,
      top: PAGE_SIZE,
      from: keyOfTokens(partition, row),
      render: (item) => textOf(new Entity(item), statement),
    });
    Object.assign(meter, { charge, examined, returned: rows.length });
    const continuation = next && `${encodeToken(next.partitionKey)} ${encodeToken(next.rowKey)}`;
    return { rows, charge, continuation };
  } catch (error) {
    meter.failure = error;
    throw error;
  } finally {
    const request = { method: 'GET', resource: 'entities', table: statement.container } as const;
    noteIfSlow(context, request, meter, meter.returned === undefined);
  }
}

function readWrite(
  context: ApiContext,
  table: string,
  kind: Write['kind'],
  line: string,
): Omit<Write, 'exchange'> {
  let json: Json;
  try {
    json = JSON.parse(line) as Json;
  } catch {
    json = null;
  }
  if (!isJsonObject(json)) throw new StatementError('Each line must be an entity as a JSON object.');
  const etag = json['odata.etag'];
  if (etag !== undefined && (typeof etag !== 'string' || kind === 'insert'))
    throw new StatementError("'odata.etag' must be a string, and an insert takes none.");
  if (kind === 'delete' && etag === undefined) throw new StatementError("A delete needs 'odata.etag'.");
  const key = checkKey(json.PartitionKey, json.RowKey);
  const properties = readProperties(json, Buffer.from(line));
  checkStrictEntity(context, table, key, json);
  return { kind, key, ifMatch: etag, properties };
}

/** Validates all entities, then writes each on its own. An entity's `odata.etag` is its `If-Match`. */
async function runWrites(context: ApiContext, statement: Statement): Promise<StatementResult> {
  const { engine } = context;
  const { write: kind, container, text } = statement;
  if (kind !== 'insert' && kind !== 'replace' && kind !== 'delete')
    throw new StatementError("The body's 'write' must be insert, replace, delete or create.");
  if (statement.isReadOnly) throw new StatementWriteError('A read-only request cannot write entities.');
  const lines = text.trim().split('\n', WRITES_MAX + 1);
  if (lines.length > WRITES_MAX)
    throw new StatementError(`A statement writes at most ${WRITES_MAX} entities.`);
  const writes = lines.map((line) => readWrite(context, container, kind, line));
  const outcomes = await Promise.allSettled(
    writes.map(async (write) =>
      engine.items.modify(
        targetOf(container, write.key, isSerial(context, { table: container, writes: [write] })),
        (current) => decide(write, current),
      ),
    ),
  );
  const rows: string[] = [];
  let charge = 0;
  for (const outcome of outcomes) {
    if (outcome.status === 'rejected') throw outcome.reason;
    const { body } = outcome.value;
    charge += outcome.value.charge;
    if (kind !== 'delete' && body !== undefined) rows.push(textOf(new Entity(body), statement));
  }
  return { rows, charge };
}
