/**
 * The MongoDB API: the wire protocol and query language of MongoDB 7.0 over a region's engine.
 *
 * - `wire` frames messages, and `commands` holds the command table.
 * - `bson`, `match`, `update`, `projection`, `expression` and `pipeline` are the language, which needs no
 *   engine. Stages spill through `pipeline/sorter.ts` and `pipeline/spool.ts`.
 * - `javascript` carries the calls of `$function`, `$accumulator` and `$where` to the sandbox of scripts.
 * - `catalog` derives a container's indexing policy and unique keys from the collection's indexes.
 * - `query` turns a filter into key ranges of sorted indexes (decision 136), or for wildcard, text and
 *   spatial indexes into the engine's filter. The `scan` returns a superset, which the compiled filter
 *   narrows.
 * - `write` tests the filter again inside `modify`, and passes on the update's operators, which regions
 *   replay (decision 054). A retryable write logs its result (decision 132).
 * - `session` keeps cursors, and each transaction's handle on the shards that hold its snapshot and staged
 *   writes. In a cluster, `nodes` passes each command to the node of its session or cursor, and moves the
 *   cursors of a node that leaves.
 * - `change-stream` merges the collections' change feeds by time.
 * - `views` rewrites a read of a view as a pipeline over its source. `capped` trims by natural order, which
 *   all regions share, and feeds tailable cursors from the change feed.
 * - `users` has the commands on users and roles, and the privileges that each command needs.
 * - `profiler` keeps each node's `system.profile` in memory.
 */
export {
  decodeDocument,
  encodeDocument,
  parseExtendedJson,
  toExtendedJson,
} from './bson/index.ts';
export { schemaWithoutHistory, schemaWithoutTtl } from './catalog/restored-schema.ts';
export { createMongoApi } from './mongo-api.ts';
export { SpanForecast } from './session/span-forecast.ts';
