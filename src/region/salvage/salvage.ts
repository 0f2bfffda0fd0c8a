/**
 * Makes a damaged data directory start again, where that gives up writes and so needs an operator's order.
 *
 * Each partition keeps its history up to the first write that no file has. Its later items that are still
 * readable go to a file of JSON Lines, and so do those of containers that the account has lost. Damaged files
 * are set aside, and none is deleted. A region that may have lost writes gets a new origin first, so that it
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
import {
  BlobWriter,
  createFileBlobStore,
  hasFileLog,
  type Log,
  LogDamagedError,
  openFileLog,
  type PartitionNumber,
} from '../../log/index.ts';
import { type Disk, type Runtime, setAside } from '../../runtime/index.ts';
import { setStoreAside } from '../../store/index.ts';
import { PIECE_BYTES } from '../storage/copy-blob.ts';
import { DataDirectory, DataDirectoryError, shardPaths } from '../storage/data-directory.ts';
import { demandKnownLog } from '../storage/known-logs.ts';
import { type PartitionPlan, planPartitions, writeLog } from './log-rebuild.ts';
import { type ShardFolder, ShardRemains } from './shard-remains.ts';
import { findStrayItems } from './stray-items.ts';

export interface SalvageOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly data: string;
  /** Is told of each damaged file, and of each repair that loses nothing. */
  readonly warn: (line: string) => void;
}

/** Something that the salvaged directory lacks, or may lack. */
export interface Loss {
  /** Undefined for the account. */
  readonly region?: string;
  /** `DATABASE/CONTAINER`; undefined if the loss is not known to lie in one container. */
  readonly container?: string | undefined;
  readonly finding: string;
  /** The file with the intact items that the container lacks, if there are any. */
  readonly file?: string;
  readonly itemCount?: number;
}

const NEWLINE = Buffer.from('\n');
/** The log is written in one go, so it needs little space ahead. */
const SEGMENT_BYTES = 16 << 20;

/** @throws DataDirectoryError if a server uses the directory, or nothing is left of its account. */
export async function salvage(options: SalvageOptions): Promise<Loss[]> {
  const { runtime, disk, data: path, warn } = options;
  if (!(await disk.list(path)).includes('format'))
    throw new DataDirectoryError(`${path} is not the data directory of a server`);
  const data = await DataDirectory.open(disk, path);
  const losses: Loss[] = [];
  const log = await data.openAccount(runtime, {
    warn,
    onLoss: (finding) => losses.push({ finding: `the account may lack its last changes: ${finding}` }),
  });
  try {
    await data.raiseFormat(runtime, warn);
    await salvageRegions(options, data, log, losses);
  } finally {
    await log.close();
  }
  return losses;
}

async function salvageRegions(
  options: SalvageOptions,
  data: DataDirectory,
  log: Log,
  losses: Loss[],
): Promise<void> {
  const state = await loggedAccount(log);
  if (state === undefined) throw new DataDirectoryError(`${data.path} holds no account; restore a backup`);
  const { runtime } = options;
  let directory: Directory | undefined = await openEmbeddedDirectory({ runtime, log, initial: state });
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
        const outcome = await salvageShard(folder, { region, state: shardState(state, shard), shard, renew });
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
  try {
    await demandKnownLog(disk, { paths, origin: region.origin, shard: order.shard });
    if (!(await hasFileLog(disk, paths.log))) return { losses: [], next: 0 };
    await (await openFileLog(logOptions)).close();
  } catch (error) {
    if (!(error instanceof LogDamagedError)) throw error;
    damage = error.message;
    warn(damage);
  }
  const remains = await ShardRemains.open(folder);
  try {
    const numbers = await remains.partitions();
    const next = [...numbers, ...remains.log.dropped()].reduce((most, one) => Math.max(most, one + 1), 0);
    const isUnknown = (number: PartitionNumber) => number >= state.next.partition;
    const unknown = [...numbers].filter(isUnknown).map((one) => abandoned(remains, one));
    const families = await planPartitions(remains, state, 'all');
    const plans = families.flatMap(({ changed }) => changed);
    if (damage === undefined && plans.length + unknown.length === 0) return { losses: [], next };
    const losses: Loss[] = [];
    const isShort = plans.some(({ lineage, known }) => known > remains.extent(lineage).tail);
    const doubt = (damage && remains.log.doubt) ?? (isShort ? `${paths.log} ends too early` : undefined);
    if (doubt !== undefined)
      losses.push({ finding: `writes that had not reached the store may be lost: ${doubt}` });
    for (const { containerRid, changed } of families) {
      for (const plan of changed.filter(({ end, known }) => end < known)) {
        const { lineage, end, known } = plan;
        const finding = `partition ${lineage.number} keeps the first ${end} of its ${known} writes`;
        const container = nameOf(state, containerRid);
        losses.push({ container, finding, ...(await saveStrayItems(folder, remains, plan)) });
      }
    }
    for (const plan of unknown) {
      const finding = `partition ${plan.lineage.number} belongs to a container that the account has lost`;
      losses.push({ finding, ...(await saveStrayItems(folder, remains, plan)) });
    }
    if (losses.length > 0) await order.renew(unknown.length > 0);
    await writeLog(remains, logOptions, plans, isUnknown);
    await setAsideGivenUp(remains, [...plans, ...unknown]);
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

function nameOf({ containers, databases }: AccountState, rid: string): string | undefined {
  const container = containers[rid];
  return container && `${databases[container.databaseRid]?.id}/${container.definition.id}`;
}

async function saveStrayItems(
  { runtime, disk, data }: Pick<SalvageOptions, 'runtime' | 'disk' | 'data'>,
  remains: ShardRemains,
  plan: PartitionPlan,
): Promise<Pick<Loss, 'file' | 'itemCount'>> {
  const name = `partition-${plan.lineage.number}-${runtime.uuid().slice(0, 8)}.jsonl`;
  const file = new BlobWriter(createFileBlobStore(disk, `${data}/salvaged`), name);
  const lines: Uint8Array[] = [];
  let [itemCount, bytes] = [0, 0];
  await findStrayItems(remains, plan, async (body) => {
    // In JSON text, a line break can only be white space.
    lines.push(
      Buffer.from(body).map((byte) => (byte === 0x0a || byte === 0x0d ? 0x20 : byte)),
      NEWLINE,
    );
    itemCount += 1;
    bytes += body.length;
    if (bytes < PIECE_BYTES) return;
    bytes = 0;
    await file.append(Buffer.concat(lines.splice(0)));
  });
  if (itemCount === 0) return {};
  await file.append(Buffer.concat(lines));
  await file.sync();
  return { file: `${data}/salvaged/${name}`, itemCount };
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
