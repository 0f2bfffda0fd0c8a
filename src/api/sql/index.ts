/** The SQL (NoSQL) protocol: HTTP requests in, engine calls, HTTP answers out. */
export type { AccountKeys } from './http/authentication.ts';
export type { ClientOrigin } from './http/exchange.ts';
export { createRefusal } from './http/refusal.ts';
export { createSqlApi, type SqlApi, type SqlApiOptions } from './sql-api.ts';
