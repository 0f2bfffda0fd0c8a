import { finish, type Json, type JsonObject, parseWithLongs, type Steps } from '../../base/index.ts';
import { withForwardableWrites } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type ApiContext,
  type ConnectionApi,
  forwardStatement,
  runTransfer,
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
} from '../protocol/index.ts';
import { ElementTransfer } from './element-transfer.ts';
import { GremlinError } from './errors.ts';
import { HopCache } from './graph/hop-cache.ts';
import { Layout } from './graph/layout.ts';
import { Locks } from './graph/locks.ts';
import { ScanScheduler } from './graph/scan-scheduler.ts';
import { checkValueSize, Edge, type Value, Vertex, weigh } from './language/values.ts';
import { type MemoryPool, TRAVERSER_BYTES } from './traversal/budget.ts';
import { Execution } from './traversal/execution.ts';
import { decodeBindings } from './wire/graphson-reader.ts';
import { typedTextSteps, untypedSteps } from './wire/graphson-writer.ts';
import { type ForwardedTraversal, serveForwarded } from './wire/requests.ts';
import { Session } from './wire/session.ts';

const PAGE_ROWS = 1_000;

const rowSteps = ({ isTyped }: Statement, value: Value, layout: Layout): Steps<Json> =>
  (isTyped ? typedTextSteps : untypedSteps)(value, layout);

/**
 * Runs a script for `POST /_statements`. A later page runs the script again and skips the earlier rows, so a
 * script that writes returns all its rows in one page.
 */
async function runStatement(
  context: ApiContext,
  execution: Execution,
  statement: Statement,
): Promise<StatementResult> {
  const {
    database,
    container,
    text,
    continuation = '0',
    isReadOnly = false,
    isLenient,
    bindings,
  } = statement;
  if (!/^\d{1,15}$/.test(continuation)) throw new StatementError('The continuation is not valid.');
  const offset = Number(continuation);
  const grant = { path: { database, container }, isReadOnly: isReadOnly || offset > 0 };
  let forwarded: StatementResult | undefined;
  const query = { gremlin: text, isLenient, ...(bindings && decodeBindings(bindings)) };
  const results = await execution.start(query, grant, async () => {
    forwarded = await forwardStatement(context, {
      api: 'gremlin',
      statement,
      subject: { path: grant.path, isLong: true },
    });
    return forwarded !== undefined;
  });
  if (results === undefined) return forwarded as StatementResult;
  const { flow, layout } = results;
  const end = execution.writes ? Infinity : offset + PAGE_ROWS;
  const rows: Json[] = [];
  let seen = 0;
  let bytes = 0;
  for await (const batch of flow) {
    for (const { value, bulk } of batch) {
      seen += bulk;
      while (offset + rows.length < Math.min(seen, end)) {
        bytes += TRAVERSER_BYTES + weigh(value);
        checkValueSize(bytes);
        rows.push(await execution.budget.finish(rowSteps(statement, value, layout)));
      }
    }
    if (seen > end) return { rows, charge: execution.charge, continuation: String(end) };
  }
  return { rows, charge: execution.charge };
}

/** Shows a stored item as a vertex or edge, with its `_etag` as a property. A tombstone gives no row. */
function storedRows({ engine }: ApiContext, statement: Statement): Json[] {
  const { database, container, text } = statement;
  const layout = new Layout(engine.resources.containerOf({ database, container }).definition.partitionKey);
  layout.systemProperties.add('_etag');
  const item = parseWithLongs(text) as JsonObject;
  if (item._isEdge === false) return [];
  const key = layout.partitionKeyOf(item);
  const end = (id: Json = '', label: Json = ''): Vertex => new Vertex({ id, label }, []);
  const element = item._isEdge
    ? new Edge(item, key, end(item._vertexId, item._vertexLabel), end(item._sink, item._sinkLabel))
    : new Vertex(item, key);
  return [finish(rowSteps(statement, element, layout))];
}

/** The Gremlin API of one region. */
export function createGremlinApi(context: ApiContext): ConnectionApi {
  const pool: MemoryPool = { bytes: 0 };
  const shared = { pool, scans: new ScanScheduler(context), locks: new Locks(), hops: new HopCache(pool) };
  const createExecution = (): Execution => new Execution(context, shared);
  const forOtherRegions = { ...context, engine: withForwardableWrites(context.engine) };
  const statements = new Set<Execution>();
  return {
    accept: (connection) => new Session(context, connection, createExecution),
    async runStatement(statement) {
      if (statement.transfer)
        return runTransfer(
          context.engine,
          new ElementTransfer(context, statement),
          statement,
          statement.transfer,
        );
      if (statement.isStored) return { rows: storedRows(context, statement), charge: 0 };
      const execution = createExecution();
      statements.add(execution);
      try {
        const result = await runStatement(context, execution, statement);
        execution.returned = result.rows.length;
        execution.finish(false);
        return result;
      } catch (error) {
        execution.finish(true, error);
        const isForbidden = error instanceof DatabaseError && error.code === 'Forbidden';
        if (isForbidden && statement.isReadOnly && execution.writes)
          throw Object.assign(new StatementWriteError('A read-only request cannot change the graph.'), {
            cause: error,
          });
        throw error instanceof GremlinError ? new StatementError(error.message, error.position) : error;
      } finally {
        execution.budget.close();
        statements.delete(execution);
      }
    },
    serveForwarded(message) {
      const execution = new Execution(forOtherRegions, shared);
      statements.add(execution);
      return serveForwarded(context, execution, message as ForwardedTraversal).finally(() =>
        statements.delete(execution),
      );
    },
    close() {
      for (const { budget } of statements) budget.isCancelled = true;
    },
  };
}
