/**
 * The routes by which an export or a copy makes sure that it is complete: it has every write that was
 * acknowledged before its start, and whole transactions.
 *
 * An export reads one snapshot. A copy reads the change feed, as does an export whose snapshot was lost, and
 * both then ask which kinds of transactions have committed meanwhile. A view (`isView` in the body) may read
 * any container of its database.
 */
import { clusterVersionOf, regionsWithOwnWrites, shardOf } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { type ChangeStart, type ContainerPath, QuorumError } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Anchor, SnapshotShards, snapshotNamed } from '../../protocol/index.ts';
import type { Service } from '../http/exchange.ts';

/** `several`: it changed several items. `deletes`: it deleted one of them. `parts`: it spans partitions. */
type TransactionKind = 'several' | 'deletes' | 'parts';

interface VersionDetails {
  readonly operationType: string;
  readonly timeToLiveExpired?: boolean;
  readonly sharing?: 'part' | 'statement';
  readonly commit?: { readonly result: string };
  readonly entry: { readonly rangeId: string; readonly origin: number; readonly n: number };
}

type WholeReadRoute = (service: Service, path: ContainerPath, body: JsonObject) => Promise<object>;

const CATCH_UP_MS = 3_000;
/** Until then, an abandoned snapshot keeps earlier versions only up to their memory cap. */
const SNAPSHOT_LIFETIME_MS = 24 * 3_600_000;
/** The cluster version from which every node lists items from a snapshot, and reports `sharing`. */
const SNAPSHOTS_VERSION = 4;
const VERSIONS_PER_PAGE = 1000;

/** Waits for the container's acknowledged writes. The rows are the regions whose writes may be missing. */
export const beginRead: WholeReadRoute = async (service, path, body) => {
  const paths = sourcesOf(service.engine, path, body);
  const rows = await lackedRegions(service, paths);
  if (clusterVersionOf(service.engine.account) < SNAPSHOTS_VERSION) return { rows };
  const { etag: position } = await versionsFrom(service, path, { kind: 'now' });
  return {
    rows,
    position,
    snapshot: body.snapshot === true ? await openSnapshot(service, paths) : undefined,
  };
};

export const endRead: WholeReadRoute = async ({ engine }, path, body) => {
  const transaction = snapshotNamed(textOf(body, 'snapshot'));
  const shards = [...anchorsOf(engine, sourcesOf(engine, path, body)).keys()];
  await Promise.allSettled(shards.map((shard) => engine.items.endTransaction({ path, shard, transaction })));
  return { rows: [] };
};

/** The rows are the kinds of the transactions in the next page of the log. */
export const readTransactions: WholeReadRoute = async (service, path, body) => {
  const page = await versionsFrom(service, path, { kind: 'etag', etag: textOf(body, 'position') });
  const entries = new Map<string, VersionDetails[]>();
  for (const row of page.rows) {
    const details: VersionDetails = JSON.parse(String(row)).metadata;
    if (details.timeToLiveExpired || details.sharing === 'statement') continue;
    const name = JSON.stringify(details.entry);
    const versions = entries.get(name) ?? [];
    entries.set(name, versions);
    versions.push(details);
  }
  const rows = [...new Set((await transactionsAmong(service, path, [...entries.values()])).flatMap(kindsOf))];
  return { rows, position: page.etag, isAll: page.isAll, charge: page.charge };
};

/** The API knows which of its commits over several partitions it has only joined for speed. */
async function transactionsAmong(
  { engine, runStatement }: Service,
  path: ContainerPath,
  entries: readonly VersionDetails[][],
): Promise<readonly VersionDetails[][]> {
  const api = engine.resources.containerOf(path).definition.model?.api;
  const parts = entries.filter(([first]) => first?.sharing === 'part');
  if (api === undefined || runStatement === undefined || parts.length === 0) return entries;
  const rows = parts.map((versions) => versions.find(({ commit }) => commit)?.commit?.result ?? '');
  const unused = { definition: {}, keepsExisting: false, isStored: false, asCells: false };
  const answer = await runStatement(api, {
    ...path,
    text: '',
    transfer: { action: 'classify', rows, ...unused },
  });
  const plain = new Set(parts.filter((_, at) => answer.rows[at] === false));
  return entries.filter((versions) => !plain.has(versions));
}

function kindsOf(versions: readonly VersionDetails[]): TransactionKind[] {
  const kinds: TransactionKind[] = versions.some(({ sharing }) => sharing === 'part') ? ['parts'] : [];
  if (versions.length === 1) return kinds;
  if (versions.some(({ operationType }) => operationType === 'delete')) kinds.push('deletes');
  return [...kinds, 'several'];
}

function versionsFrom({ engine }: Service, path: ContainerPath, start: ChangeStart) {
  const all = { mode: 'all', withDetails: true, isWide: true, itemCountMax: VERSIONS_PER_PAGE } as const;
  return engine.items.changes({ path, start, ...all });
}

function sourcesOf({ resources }: Service['engine'], path: ContainerPath, body: JsonObject): ContainerPath[] {
  if (body.isView !== true) return [path];
  return resources.listContainers(path.database).map(({ id }) => ({ ...path, container: String(id) }));
}

async function lackedRegions(
  { engine, forwarder }: Service,
  paths: readonly ContainerPath[],
): Promise<string[]> {
  const writers = paths.flatMap((path) =>
    regionsWithOwnWrites(engine.account, engine.resources.containerOf(path)),
  );
  const places = paths.map((path) => ({ path }));
  const others = [...new Set(writers.map(({ name }) => name))].filter((name) => name !== engine.region);
  const lacked = others.map(async (name) => {
    try {
      await forwarder?.quorums.catchUpWith(name, { places, timeoutMs: CATCH_UP_MS });
      return [];
    } catch (error) {
      if (error instanceof QuorumError) return [name];
      throw error;
    }
  });
  return (await Promise.all(lacked)).flat();
}

/** Undefined if the container's shards could not open one snapshot together. */
async function openSnapshot(service: Service, paths: readonly ContainerPath[]): Promise<string | undefined> {
  const name = service.runtime.uuid();
  const shards = new SnapshotShards(
    { ...service, onFault: (error) => service.warn(`a snapshot was not released: ${error}`) },
    { id: snapshotNamed(name), lifetimeMs: SNAPSHOT_LIFETIME_MS },
    { together: (needed) => needed },
  );
  try {
    await shards.enter(anchorsOf(service.engine, paths));
    if (!shards.isSkewed) return name;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
  shards.end();
  return undefined;
}

function anchorsOf({ resources }: Service['engine'], paths: readonly ContainerPath[]): Map<number, Anchor> {
  const anchors = new Map<number, Anchor>();
  for (const path of paths) {
    const record = resources.containerOf(path);
    for (const one of record.partitions) anchors.set(shardOf(record, one), { path, epkRange: one.range });
  }
  return anchors;
}

function textOf(body: JsonObject, name: string): string {
  const value = body[name];
  if (typeof value === 'string') return value;
  throw new DatabaseError('BadRequest', `The body's '${name}' must be a string.`);
}
