/** The Table API: OData over HTTP, with each entity stored as an item. */
export { createTableApi } from './table-api.ts';
