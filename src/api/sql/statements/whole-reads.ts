/**
 * The routes by which an export or a copy makes sure that it is complete: it has every write that was
 * acknowledged before its start, and whole transactions.
 *
 * An export reads one snapshot. A copy reads the change feed, as does an export whose snapshot was lost, and
 * both then ask which kinds of transactions have committed meanwhile.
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
  const rows = await lackedRegions(service, path);
  if (clusterVersionOf(service.engine.account) < SNAPSHOTS_VERSION) return { rows };
  const { etag: position } = await versionsFrom(service, path, { kind: 'now' });
  return { rows, position, snapshot: body.snapshot === true ? await openSnapshot(service, path) : undefined };
};

export const endRead: WholeReadRoute = async ({ engine }, path, body) => {
  const transaction = snapshotNamed(textOf(body, 'snapshot'));
  const shards = [...anchorsOf(engine, path).keys()];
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
  const rows = [...new Set([...entries.values()].flatMap(kindsOf))];
  return { rows, position: page.etag, isAll: page.isAll, charge: page.charge };
};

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

async function lackedRegions({ engine, forwarder }: Service, path: ContainerPath): Promise<string[]> {
  const writers = regionsWithOwnWrites(engine.account, engine.resources.containerOf(path));
  const others = [...new Set(writers.map(({ name }) => name))].filter((name) => name !== engine.region);
  const lacked = others.map(async (name) => {
    try {
      await forwarder?.quorums.catchUpWith(name, { places: [{ path }], timeoutMs: CATCH_UP_MS });
      return [];
    } catch (error) {
      if (error instanceof QuorumError) return [name];
      throw error;
    }
  });
  return (await Promise.all(lacked)).flat();
}

/** Undefined if the container's shards could not open one snapshot together. */
async function openSnapshot(service: Service, path: ContainerPath): Promise<string | undefined> {
  const name = service.runtime.uuid();
  const shards = new SnapshotShards(
    { ...service, onFault: (error) => service.warn(`a snapshot was not released: ${error}`) },
    { id: snapshotNamed(name), lifetimeMs: SNAPSHOT_LIFETIME_MS },
    { together: (needed) => needed },
  );
  try {
    await shards.enter(anchorsOf(service.engine, path));
    if (!shards.isSkewed) return name;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
  shards.end();
  return undefined;
}

function anchorsOf({ resources }: Service['engine'], path: ContainerPath): Map<number, Anchor> {
  const record = resources.containerOf(path);
  return new Map(record.partitions.map((one) => [shardOf(record, one), { path, epkRange: one.range }]));
}

function textOf(body: JsonObject, name: string): string {
  const value = body[name];
  if (typeof value === 'string') return value;
  throw new DatabaseError('BadRequest', `The body's '${name}' must be a string.`);
}
