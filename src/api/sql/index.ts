/** The SQL (NoSQL) API: translates HTTP requests into engine calls, and results into HTTP responses. */
export { directMode } from './direct/direct-connection.ts';
export { isBatch } from './handlers/batch-handler.ts';
export type { AccountKeys } from './http/authentication.ts';
export type { ClientOrigin } from './http/exchange.ts';
export {
  createHttpRefusal,
  createInterruptedRefusal,
  createRefusal,
  createRegionDownRefusal,
  type Refusal,
} from './http/refusal.ts';
export { isReadOnly, sqlRequestKind } from './http/request-kind.ts';
export { refuseReboundPage } from './http/web-pages.ts';
export { createSqlApi, type SqlApi } from './sql-api.ts';
