/**
 * CQL's TRUNCATE, and the retries that hide it from concurrent requests.
 *
 * A table is stored as a container. TRUNCATE replaces that container by an empty one with a new resource id
 * (*rid*), in one change of the account's metadata. A request that still uses the old container then fails.
 * `isDueToTruncation` recognizes such a failure, and the request runs again on the new container.
 *
 * - Drivers see no schema change: the table's id comes from its name, and the schema version from `firstRid`,
 *   the rid with which the table was created.
 * - An interrupted logged batch may have committed in its other tables. Its retry therefore reuses its
 *   timestamp and the keys of its list elements, and so writes the same cells.
 *
 * Rejected: a log entry in each partition would work without the account directory, but the entries of
 * different shards would need a commit protocol, and every row would still be deleted one by one.
 */
import type { AccountState, ContainerRecord } from '../../../account/index.ts';
import {
  type ChangeRequest,
  type ChangeResult,
  type ContainerPath,
  defineItems,
  type Engine,
  operationOf,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { type Request, type Result, VOID } from '../request.ts';
import type { Table } from '../schema/table.ts';

/** A shard may learn of a truncation before this node does. The node waits this long for the news. */
const NEWS_WAIT_MS = 1_000;
const NEWS_POLL_MS = 20;

export async function truncate(request: Request, table: Table): Promise<Result> {
  const { context } = request.node;
  const { resources } = context.engine;
  const run = () => resources.truncateContainer(table.path);
  await request.steps.write(() => acrossTruncations(context, table.path, run));
  return VOID;
}

function containerIn(account: AccountState, path: ContainerPath): ContainerRecord | undefined {
  return Object.values(account.containers).find(
    ({ databaseRid, definition }) =>
      definition.id === path.container && account.databases[databaseRid]?.id === path.database,
  );
}

interface Attempt {
  readonly paths: readonly ContainerPath[];
  readonly before: AccountState;
  /** Set for a commit that may span shards. It times out if a truncation removes a prepared part. */
  readonly mayTimeOut?: boolean;
}

/** Whether the table has been truncated or dropped since the account was `before`. */
function isReplaced({ engine }: ApiContext, before: AccountState, path: ContainerPath): boolean {
  const old = containerIn(before, path);
  return old !== undefined && engine.account.containers[old.rid] === undefined;
}

/** Whether the error may come from a truncation of one of the tables since the account was `before`. */
export async function isDueToTruncation(
  context: ApiContext,
  { paths, before, mayTimeOut = false }: Attempt,
  error: unknown,
): Promise<boolean> {
  if (!(error instanceof DatabaseError)) return false;
  // `BadRequest`, because a scan's continuation is valid only for the container that issued it.
  const isSuspect = ['OwnerNotFound', 'NotFound', 'BadRequest'].includes(error.code);
  if (!isSuspect && !(mayTimeOut && error.code === 'RequestTimeout')) return false;
  const known = paths.filter((path) => containerIn(before, path) !== undefined);
  const replaced = () => known.filter((path) => isReplaced(context, before, path));
  const timeoutMs = before.shards && known.length > 0 ? NEWS_WAIT_MS : 0;
  await waitUntil(context.runtime, () => replaced().length > 0, { pollMs: NEWS_POLL_MS, timeoutMs });
  const firstRidIn = (account: AccountState, path: ContainerPath) => {
    const record = containerIn(account, path);
    return record?.firstRid ?? record?.rid;
  };
  const isTruncated = (path: ContainerPath) =>
    firstRidIn(context.engine.account, path) === firstRidIn(before, path);
  return replaced().length > 0 && replaced().every(isTruncated);
}

/** Repeats `run` if a truncation of the table interrupts it. Its writes are gone with the old container. */
export function acrossTruncations<T>(
  context: ApiContext,
  path: ContainerPath,
  run: () => Promise<T>,
): Promise<T> {
  const before = context.engine.account;
  return run().catch(async (error: unknown) => {
    if (!(await isDueToTruncation(context, { paths: [path], before }, error))) throw error;
    return acrossTruncations(context, path, run);
  });
}

/** The engine for CQL statements: its writes and its change feed outlast a truncation. */
export function truncationProofEngine(context: ApiContext): Engine {
  const { engine } = context;
  const { items } = engine;
  return {
    ...engine,
    get account() {
      return engine.account;
    },
    items: {
      ...defineItems(
        (name) => (request, argument) => operationOf(items, name).call(items, request, argument),
      ),
      modify: (...all) => items.modify(...all),
      transact: (scope, ...rest) =>
        acrossTruncations(context, scope.path, () => items.transact(scope, ...rest)),
      // A logged batch repeats itself, because it may have committed in its other tables.
      transactMany: (...all) => items.transactMany(...all),
      changes: (request) => readChanges(engine, request),
    },
  };
}

/**
 * The etags of a table that has been truncated begin with their container's rid. A reader with the etag of an
 * earlier container reads the present one from its beginning.
 */
async function readChanges({ items, resources }: Engine, request: ChangeRequest): Promise<ChangeResult> {
  const { rid, firstRid } = resources.containerOf(request.path);
  if (firstRid === undefined) return items.changes(request);
  const prefix = `${rid}:`;
  let { start } = request;
  if (start.kind === 'etag')
    start = start.etag.startsWith(prefix)
      ? { ...start, etag: start.etag.slice(prefix.length) }
      : { kind: 'beginning' };
  const result = await items.changes({ ...request, start });
  return { ...result, etag: `${result.containerRid}:${result.etag}` };
}
