/**
 * The SQL (NoSQL) API: translates HTTP requests into engine calls, and results into HTTP responses.
 *
 * `direct` is a second transport, whose frames become requests to the same handlers. .NET's binary encodings
 * are transcoded to JSON text before the engine sees them.
 *
 * A request may carry a resource token in place of a signature. The token is a sealed reference to a
 * permission in the account directory, so every region can verify it. This module checks the permission's
 * scope.
 */
export { directMode } from './direct/direct-connection.ts';
export { isBatch } from './handlers/batch-handler.ts';
export type { AccountKeys } from './http/authentication.ts';
export type { ClientOrigin } from './http/exchange.ts';
export { isQuery } from './http/query-request.ts';
export {
  createHttpRefusal,
  createInterruptedRefusal,
  createRefusal,
  createRegionDownRefusal,
  type Refusal,
} from './http/refusal.ts';
export { isReadOnly, unservedSql } from './http/request-kind.ts';
export { isReboundPage, refuseReboundPage } from './http/web-pages.ts';
export { createSqlApi, type SqlApi } from './sql-api.ts';
