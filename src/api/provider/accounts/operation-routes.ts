/** The routes at which clients poll a long-running operation. */
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { ok } from '../http/exchange.ts';
import type { Call, Route } from '../http/route.ts';
import type { OperationRecord } from '../store.ts';
import { accountResource } from './account-resource.ts';
import { BASE, RETRY_AFTER } from './operations.ts';

function statusBody({ status, error }: OperationRecord): JsonObject {
  return { status, ...(error && { error }) };
}

async function readStatus({ provider, param }: Call): Promise<HttpResponse> {
  return ok(statusBody(await provider.operations.poll(param('operation'))), 200, RETRY_AFTER);
}

/** Clients read the result of an update from this route, so it returns the whole account. */
async function readResult(call: Call): Promise<HttpResponse> {
  const operation = await call.provider.operations.poll(call.param('operation'));
  if (operation.status === 'Dequeued') return ok(statusBody(operation), 202, RETRY_AFTER);
  if (operation.status === 'Failed') return ok(statusBody(operation), 400);
  const record = call.provider.accounts.find(operation.account);
  return ok(record === undefined ? statusBody(operation) : accountResource(call, record));
}

export const OPERATION_ROUTES: readonly Route[] = [
  { method: 'GET', path: `${BASE}/operationsStatus/{operation}`, run: readStatus },
  { method: 'GET', path: `${BASE}/operationResults/{operation}`, run: readResult },
];
