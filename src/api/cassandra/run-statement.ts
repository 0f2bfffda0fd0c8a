/** CQL over `POST /_statements/cassandra`. */

import { isSafeNumber, parse } from 'lossless-json';
import type { Json } from '../../base/index.ts';
import {
  forwardStatement,
  runTransfer,
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
} from '../protocol/index.ts';
import type { CqlNode } from './cql-node.ts';
import { CqlError, refuse } from './errors.ts';
import { STATIC_ID } from './rows/keys.ts';
import { liveItem, parseItem } from './rows/row.ts';
import type { Table } from './schema/table.ts';
import { listAsRunning, noteIfSlow } from './slow-report.ts';
import { subjectOf } from './statement-subject.ts';
import { RowTransfer } from './transfer/row-transfer.ts';
import type { CqlType } from './types/cql-type.ts';
import { toJson, toJsonObject } from './types/json.ts';

const PAGE_SIZE = 100;

/** As in `SELECT JSON`, but a number that a double would round becomes a string. */
function displayed(type: CqlType, value: Json | undefined): Json {
  return parse(toJson(type, value), null, (digits) =>
    isSafeNumber(digits) ? Number(digits) : digits,
  ) as Json;
}

/**
 * A stored item in the form of `SELECT JSON`, with only its own columns: static columns are in another item.
 */
function storedRows(node: CqlNode, table: Table, { text, isTyped }: Statement): Json[] {
  const stored = parseItem(Buffer.from(text));
  const item = liveItem(table, stored, Math.floor(node.context.runtime.nowMs() / 1000));
  const isStatic = stored.id === STATIC_ID;
  const columns = table.columns.filter(
    ({ kind }) => kind === 'partition_key' || (kind === 'static') === isStatic,
  );
  if (item === undefined) return [];
  const values = columns.map(({ property }) => item[property] ?? null);
  return [isTyped ? toJsonObject(columns, values, true) : { '[json]': toJsonObject(columns, values) }];
}

export async function runStatement(node: CqlNode, statement: Statement): Promise<StatementResult> {
  const { database, container, text, continuation, isStored, isReadOnly = false, transfer } = statement;
  try {
    if (isStored) {
      const table = node.catalog.table({ keyspace: database, name: container }, undefined);
      return { rows: storedRows(node, table, statement), charge: 0 };
    }
    const session = {
      host: '',
      port: 0,
      isGlobal: false,
      keyspace: database || undefined,
      isReadOnly,
      isClosed: false,
      transaction: statement.transaction,
    };
    if (transfer)
      return await runTransfer(
        node.context.engine,
        new RowTransfer(node, statement, session),
        statement,
        transfer,
      );
    const plan = await node.inTurns(node.compile(text, session.keyspace, statement.isLenient));
    if (plan.variables.length > 0) refuse('Bind markers need a driver');
    const { forwarder } = node.context;
    const subject = forwarder && subjectOf(forwarder, [{ plan }], plan.isLoggedBatch === true);
    if (subject !== undefined) {
      const others = plan.written?.map(({ path }) => ({ path })) ?? [];
      const message = { api: 'cassandra', statement, subject: { others, ...subject } } as const;
      const forwarded = await forwardStatement(node.context, message);
      if (forwarded !== undefined) return forwarded;
    }
    const pagingState = continuation ? Buffer.from(continuation, 'base64url') : undefined;
    const request = node.request(
      plan,
      session,
      { pageSize: PAGE_SIZE, pagingState, avoidsEmptyPage: true, needsValues: true },
      [],
    );
    const running = plan.run(request).finally(listAsRunning(request, [plan]));
    const result = await running.catch((error: unknown) => {
      noteIfSlow(request, [plan], undefined, error);
      throw error;
    });
    noteIfSlow(request, [plan], result);
    if (result.kind !== 'rows') return { rows: [], charge: request.charge };
    const rows = (result.rows as readonly Json[][]).map((row) =>
      statement.isTyped
        ? toJsonObject(result.columns, row, true)
        : Object.fromEntries(
            result.columns.map(({ name, type }, index) => [name, displayed(type, row[index])]),
          ),
    );
    return { rows, charge: request.charge, continuation: result.pagingState?.toString('base64url') };
  } catch (error) {
    if (error instanceof CqlError && error.kind === 'unauthorized' && isReadOnly)
      throw new StatementWriteError(error.message);
    throw error instanceof CqlError ? new StatementError(error.message, error.details.position) : error;
  }
}
