/**
 * Makes a damaged data directory start again, where that gives up writes and so needs an operator's order.
 *
 * Each partition keeps its history up to the first write that no file has. Its later items that are still
 * readable go to a file of JSON Lines, and so do those of containers that the account has lost. Damaged files
 * are retained, and none is deleted. A region that may have lost writes gets a new origin first, so that it
 * does not use their dots again, and takes from the other regions what those have.
 */
import {
  type AccountState,
  type Directory,
  logAccount,
  loggedAccount,
  openEmbeddedDirectory,
  type RegionRecord,
  shardCountOf,
  shardState,
} from '../../account/index.ts';
import { hasFileLog, type Log, LogDamagedError, openFileLog, type PartitionNumber } from '../../log/index.ts';
import { type Disk, fileFolder, type Runtime, retainSetAside, setAside } from '../../runtime/index.ts';
import { setStoreAside } from '../../store/index.ts';
import { DataDirectory, DataDirectoryError, shardPaths } from '../storage/data-directory.ts';
import { demandKnownLog, OlderLogError } from '../storage/known-logs.ts';
import { type PartitionPlan, planPartitions, writeLog } from './log-rebuild.ts';
import { type Loss, saveLoss } from './losses.ts';
import { containersByPartition, type NamedContainer } from './lost-containers.ts';
import { type ShardFolder, ShardRemains } from './shard-remains.ts';

export interface SalvageOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly data: string;
  /** Is told of each damaged file, and of each repair that loses nothing. */
  readonly warn: (line: string) => void;
}

/** The log is written in one go, so it needs little space ahead. */
const SEGMENT_BYTES = 16 << 20;

/** @throws DataDirectoryError if a server uses the directory, or nothing is left of its account. */
export async function salvage(options: SalvageOptions): Promise<Loss[]> {
  const { runtime, disk, data: path, warn } = options;
  if (!(await disk.list(path)).includes('format'))
    throw new DataDirectoryError(`${path} is not the data directory of a server`);
  const data = await DataDirectory.open(disk, path);
  const losses: Loss[] = [];
  const unapplied: Uint8Array[] = [];
  const log = await data.openAccount(runtime, {
    warn,
    onLoss(finding, later) {
      losses.push({ finding: `the account may lack its last changes: ${finding}` });
      unapplied.push(...later);
    },
  });
  try {
    await data.raiseFormat(runtime, warn);
    await salvageRegions({ ...options, unapplied }, data, log, losses);
  } finally {
    await log.close();
  }
  return losses;
}

/** `unapplied`: the entries of the account's log that follow a lost one. */
async function salvageRegions(
  options: SalvageOptions & { readonly unapplied: readonly Uint8Array[] },
  data: DataDirectory,
  log: Log,
  losses: Loss[],
): Promise<void> {
  const state = await loggedAccount(log);
  if (state === undefined) throw new DataDirectoryError(`${data.path} holds no account; restore a backup`);
  const { runtime } = options;
  let directory: Directory | undefined = await openEmbeddedDirectory({ runtime, log, initial: state });
  const containers = containersByPartition(state, options.unapplied);
  let isRenewed = losses.length > 0;
  let next = state.next.partition;
  try {
    // The lost changes may have given out origins.
    if (isRenewed) await directory.execute({ kind: 'renewAllOrigins' });
    for (const region of state.regions) {
      for (let shard = 0; shard < shardCountOf(state); shard++) {
        const folder = { ...options, paths: shardPaths(data.region(region.name), shard) };
        const renew = async (isAccountBehind: boolean) => {
          const isOld = directory?.state.regions.some(({ origin }) => origin === region.origin);
          if (isAccountBehind && !isRenewed) await directory?.execute({ kind: 'renewAllOrigins' });
          else if (isOld) await directory?.execute({ kind: 'renewOrigin', region: region.name });
          isRenewed ||= isAccountBehind;
        };
        const outcome = await salvageShard(folder, {
          region,
          state: shardState(state, shard),
          shard,
          containers,
          renew,
        });
        losses.push(...outcome.losses);
        next = Math.max(next, outcome.next);
      }
    }
    const last = directory.state;
    await directory.close();
    directory = undefined;
    if (next > last.next.partition)
      await logAccount(log, { ...last, next: { ...last.next, partition: next } });
  } finally {
    await directory?.close();
  }
}

interface ShardOrder {
  readonly region: RegionRecord;
  readonly state: AccountState;
  readonly shard: number;
  readonly containers: ReadonlyMap<PartitionNumber, NamedContainer>;
  /** Gives the region a new origin, or all regions if the account has lost history. */
  readonly renew: (isAccountBehind: boolean) => Promise<void>;
}

/** `next` is the first partition number that the shard has never used. */
async function salvageShard(
  folder: ShardFolder & Pick<SalvageOptions, 'data'>,
  order: ShardOrder,
): Promise<{ readonly losses: Loss[]; readonly next: PartitionNumber }> {
  const { runtime, disk, paths, warn } = folder;
  const { state, region } = order;
  const logOptions = { runtime, disk, directory: paths.log, segmentBytes: SEGMENT_BYTES };
  let damage: string | undefined;
  let isOlder = false;
  try {
    await demandKnownLog(disk, { paths, origin: region.origin, shard: order.shard });
    if (!(await hasFileLog(disk, paths.log))) return { losses: [], next: 0 };
    await (await openFileLog(logOptions)).close();
  } catch (error) {
    if (!(error instanceof LogDamagedError)) throw error;
    [damage, isOlder] = [error.message, error instanceof OlderLogError];
    warn(damage);
  }
  const remains = await ShardRemains.open(folder);
  try {
    const numbers = await remains.partitions();
    const next = [...numbers, ...remains.log.dropped()].reduce((most, one) => Math.max(most, one + 1), 0);
    const isUnknown = (number: PartitionNumber) => number >= state.next.partition;
    const unknown = [...numbers].filter(isUnknown).map((one) => abandoned(remains, one));
    const logDoubt = isOlder ? damage : damage && remains.log.doubt;
    const plans = await planPartitions(remains, state, logDoubt === undefined ? 'all' : 'doubted');
    if (damage === undefined && plans.length + unknown.length === 0) return { losses: [], next };
    const losses: Loss[] = [];
    const isShort = plans.some(({ lineage, known }) => known > remains.extent(lineage).tail);
    const doubt = logDoubt ?? (isShort ? `${paths.log} ends too early` : undefined);
    if (doubt !== undefined) losses.push({ finding: `writes that no other file has may be lost: ${doubt}` });
    for (const plan of [...plans.filter(({ end, known }) => end < known), ...unknown]) {
      const container = order.containers.get(plan.lineage.number);
      losses.push(
        await saveLoss(plan, { remains, data: folder.data, container, isUnknown: unknown.includes(plan) }),
      );
    }
    if (losses.length > 0) await order.renew(unknown.length > 0);
    await writeLog(remains, logOptions, plans, isUnknown);
    await setAsideGivenUp(remains, [...plans, ...unknown]);
    const id = runtime.uuid().slice(0, 8);
    for (const files of [fileFolder(disk, paths.log), fileFolder(disk, paths.store), remains.catalog.blobs])
      if (losses.length > 0) await retainSetAside(files, id);
    return { losses: losses.map((loss) => ({ region: region.name, ...loss })), next };
  } finally {
    await remains.close();
  }
}

/** The plan of a partition that no container has. */
function abandoned(remains: ShardRemains, number: PartitionNumber): PartitionPlan {
  const known = Math.max(1, remains.log.tail(number));
  return { lineage: { number, range: { min: '', max: 'FF' } }, base: undefined, end: 0, known };
}

/** Sets aside the checkpoints and the store that have writes which the new log lacks. */
async function setAsideGivenUp(remains: ShardRemains, plans: readonly PartitionPlan[]): Promise<void> {
  const { disk, paths } = remains.folder;
  const short = plans.filter(({ end, known }) => end < known);
  if (short.length === 0) return;
  const ahead = short.flatMap(({ lineage, end }) => remains.checkpoints(lineage, end + 1));
  await setAside(remains.catalog.blobs, [...new Set(ahead.map(({ name }) => name))]);
  await remains.close();
  // Every other partition has an intact checkpoint and log, from which the next start loads it.
  await setStoreAside({ disk, directory: paths.store });
}
