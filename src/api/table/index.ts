/**
 * The Table API: OData over HTTP, with each entity stored as an item.
 *
 * It is the smallest API: a write is one `modify`, a transaction one `transact`, and a query a `scan` whose
 * results the API filters again. In a read region its callbacks run optimistically, and the write region
 * validates and commits them.
 */
export { createTableApi } from './table-api.ts';
