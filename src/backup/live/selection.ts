/** Finds a database or a container in a backup, and plans the restore of that part alone. */
import {
  type AccountState,
  type ContainerDrop,
  type DatabaseRecord,
  dropsBy,
  isHiddenDatabase,
  type PastContainer,
  stateAfter,
} from '../../account/index.ts';
import type { RestoreOrder } from '../../api/protocol/index.ts';
import { TEMPORARY_COLLECTION } from '../../api/protocol/index.ts';
import { assert } from '../../base/index.ts';
import type { BlobStore } from '../../log/index.ts';
import { changeTime, readHistory } from '../account-at.ts';
import { BackupError, type Chain, readCatalog } from '../backup-catalog.ts';
import { copiedUntilMs, type OnProgress, planRestore, type RestorePlan } from '../restore.ts';

export type BackedUpDrop = ContainerDrop & {
  readonly atMs: number;
  /** False if the container was dropped before a pass copied it, so that no restore can bring it back. */
  readonly isCopied: boolean;
};

/** What a restore into an account takes. */
export interface Selection {
  /** Its account has only the selected containers. */
  readonly plan: RestorePlan;
  readonly database: DatabaseRecord;
  /** The global secondary indexes of those containers, which are built again. */
  readonly indexes: readonly PastContainer[];
}

interface Catalog<C> extends Pick<AccountState, 'databases'> {
  readonly containers: Readonly<Record<string, C>>;
}

type Name = Pick<RestoreOrder, 'database' | 'container'>;

export const nameOf = ({ database, container }: Name): string =>
  container === undefined ? database : `${database}/${container}`;

/** The drops that the backup has recorded, oldest first. */
export async function listDrops(blobs: BlobStore): Promise<BackedUpDrop[]> {
  const drops = new Map<string, BackedUpDrop>();
  for (const chain of (await readCatalog(blobs)).chains)
    for (const drop of (await readChain(blobs, chain)).drops)
      if (!drops.get(drop.rid)?.isCopied) drops.set(drop.rid, drop);
  return [...drops.values()];
}

async function readChain(
  blobs: BlobStore,
  chain: Chain,
): Promise<{ end: AccountState; drops: BackedUpDrop[] }> {
  const { start, changes } = await readHistory(blobs, chain);
  const drops: BackedUpDrop[] = [];
  let end = start;
  for (const change of changes) {
    const atMs = changeTime(change);
    for (const drop of atMs > chain.fromMs ? dropsBy(end, change) : []) {
      const record = end.containers[drop.rid];
      drops.push({ ...drop, atMs, isCopied: record !== undefined && copiedUntilMs(chain, record) > 0 });
    }
    end = stateAfter(end, [change]);
  }
  return { end, drops };
}

/** The named containers. A MongoDB collection that `$out` is still filling belongs to no user. */
export function containersNamed<C extends PastContainer>(
  state: Catalog<C>,
  { database, container }: Name,
): C[] {
  return Object.values(state.containers).filter(
    ({ databaseRid, definition: { id } }) =>
      !isHiddenDatabase(databaseRid) &&
      state.databases[databaseRid]?.id === database &&
      (container === undefined ? !TEMPORARY_COLLECTION.test(id) : id === container),
  );
}

const isDropOf = (name: Name, { database, container }: ContainerDrop): boolean =>
  database === name.database && container === (name.container ?? container);

/** The last moment of the backup at which the name had containers. */
async function lastMomentOf(blobs: BlobStore, name: Name): Promise<number | undefined> {
  const { chains } = await readCatalog(blobs);
  for (const chain of chains.toReversed()) {
    const { end, drops } = await readChain(blobs, chain);
    if (containersNamed(end, name).length > 0) return chain === chains.at(-1) ? undefined : chain.untilMs;
    const drop = drops.findLast((one) => isDropOf(name, one));
    if (drop !== undefined) return drop.atMs - 1;
  }
  throw new BackupError(`the backup has no container ${name.container ? '' : 'in '}${nameOf(name)}`);
}

/** Sets the global secondary indexes among and of the `named` containers apart. @throws BackupError */
export function sourcesAndIndexes<C extends PastContainer>(
  { containers }: Catalog<C>,
  named: readonly C[],
  name: Name,
): { sources: C[]; indexes: C[] } {
  const sources = named.filter(({ definition }) => definition.secondaryIndex === undefined);
  if (named.length > 0 && sources.length === 0)
    throw new BackupError(
      `${nameOf(name)} is a global secondary index: restore its source, or create it again`,
    );
  const listed = sources.flatMap(({ definition }) => definition.indexedBy ?? []);
  return { sources, indexes: listed.flatMap(({ rid }) => containers[rid] ?? []) };
}

/** It reads no data of other containers. @throws BackupError */
export async function planSelection(
  blobs: BlobStore,
  order: RestoreOrder,
  onProgress: OnProgress,
): Promise<Selection> {
  let indexes: PastContainer[] = [];
  const select = (state: AccountState, momentMs: number) => {
    const named = containersNamed(state, order);
    if (named.length === 0) {
      const moment = new Date(momentMs).toISOString();
      throw new BackupError(
        `${nameOf(order)} had no container at ${moment}; orrery restore --list shows the drops`,
      );
    }
    const parts = sourcesAndIndexes(state, named, order);
    indexes = parts.indexes;
    return parts.sources;
  };
  const plan = await planRestore(blobs, order.atMs ?? (await lastMomentOf(blobs, order)), onProgress, select);
  const [first] = Object.values(plan.state.containers);
  if (first !== undefined) {
    const database = plan.state.databases[first.databaseRid];
    assert(database !== undefined, 'a container has a database');
    return { plan, database, indexes };
  }
  const earlier = (await listDrops(blobs)).findLast(
    (drop) => drop.isCopied && drop.atMs <= plan.atMs && isDropOf(order, drop),
  );
  const reasons = [...plan.warnings];
  if (earlier !== undefined)
    reasons.push(
      `the backup has an earlier ${nameOf(order)}: use --at ${new Date(earlier.atMs - 1).toISOString()}`,
    );
  throw new BackupError(reasons.join('; '));
}
