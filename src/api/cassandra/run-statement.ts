/** CQL over `POST /_statements/cassandra`. */

import { isSafeNumber, parse } from 'lossless-json';
import type { Json } from '../../base/index.ts';
import {
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
} from '../protocol/index.ts';
import type { CqlNode } from './cql-node.ts';
import { CqlError, refuse } from './errors.ts';
import { noteIfSlow } from './slow-report.ts';
import type { CqlType } from './types/cql-type.ts';
import { toJson } from './types/json.ts';

const PAGE_SIZE = 100;

/** As in `SELECT JSON`, but a number that a double would round becomes a string. */
function displayed(type: CqlType, value: Json | undefined): Json {
  return parse(toJson(type, value), null, (digits) =>
    isSafeNumber(digits) ? Number(digits) : digits,
  ) as Json;
}

export async function runStatement(
  node: CqlNode,
  { database, text, continuation, isReadOnly = false }: Statement,
): Promise<StatementResult> {
  try {
    const session = {
      host: '',
      port: 0,
      isGlobal: false,
      keyspace: database || undefined,
      isReadOnly,
      isClosed: false,
    };
    const plan = node.compile(text, session.keyspace);
    if (plan.variables.length > 0) refuse('Bind markers need a driver');
    const pagingState = continuation ? Buffer.from(continuation, 'base64url') : undefined;
    const request = node.request(plan, session, { pageSize: PAGE_SIZE, pagingState }, []);
    const result = await plan.run(request).catch((error: unknown) => {
      noteIfSlow(request, [plan], undefined);
      throw error;
    });
    noteIfSlow(request, [plan], result);
    if (result.kind !== 'rows') return { rows: [], charge: request.charge };
    const rows = result.rows.map((row) =>
      Object.fromEntries(result.columns.map(({ name, type }, index) => [name, displayed(type, row[index])])),
    );
    return { rows, charge: request.charge, continuation: result.pagingState?.toString('base64url') };
  } catch (error) {
    if (error instanceof CqlError && error.kind === 'unauthorized' && isReadOnly)
      throw new StatementWriteError(error.message);
    throw error instanceof CqlError ? new StatementError(error.message, error.details.position) : error;
  }
}
