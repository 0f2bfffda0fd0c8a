/**
 * Writes a new log for a shard whose log is damaged. A partition that has lost entries begins its new log at
 * a checkpoint after them, which is written from the store if there is none. Its *plan* says where that log
 * begins and ends. The logs of all other containers are copied as they are.
 *
 * The partitions of a planned container no longer share the logs of their ancestors: each gets its own copy
 * of the entries that it needs, under the same LSNs, as after a restore.
 */
import { type AccountState, movesOf, partsOf } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import {
  type FileLogOptions,
  type Log,
  LogDamagedError,
  type Lsn,
  type PartitionNumber,
  replaceFileLog,
} from '../../log/index.ts';
import { type Checkpoint, holds, renamedCheckpoint, withoutOthers } from '../../partition/index.ts';
import { damageMessage, fileFolder, releaseSetAside } from '../../runtime/index.ts';
import { copyBlob, PIECE_BYTES } from '../storage/copy-blob.ts';
import { type Lineage, logsOf, type ShardFolder, ShardRemains } from './shard-remains.ts';

export interface PartitionPlan {
  readonly lineage: Lineage;
  /** The new log begins after this checkpoint, or at LSN 1. */
  readonly base: Checkpoint | undefined;
  /** The last LSN of the new log. */
  readonly end: Lsn;
  /** The last LSN that any file shows. The entries after `end` are given up. */
  readonly known: Lsn;
  /** No file shows any write, but a lost one may have. `known` is then 1. */
  readonly isUntold?: boolean;
}

/** `damaged`: the partitions whose logs lack entries. `doubted`: all, and the log may have lost its end. */
type Scope = 'damaged' | 'all' | 'doubted';

interface Findings {
  readonly lineage: Lineage;
  readonly head: Lsn;
  readonly tail: Lsn;
  /** The unreadable entries, in order. */
  readonly lost: readonly Lsn[];
  readonly stored: Lsn;
  /** The last LSN that the log, the store or a checkpoint shows. */
  readonly known: Lsn;
  readonly isUntold: boolean;
}

/**
 * Replaces a log that does not open, if that loses no write.
 * @throws LogDamagedError otherwise, and leaves the log as it is.
 */
export async function rebuildLog(
  folder: ShardFolder,
  options: FileLogOptions,
  state: AccountState,
  damage: LogDamagedError,
): Promise<void> {
  const refusal = (reason: string) => new LogDamagedError(`${damage.message}; ${reason}`, { cause: damage });
  const remains = await ShardRemains.open(folder);
  try {
    if (remains.log.doubt !== undefined) throw refusal('nothing shows which writes the log has lost');
    const plans = await planPartitions(remains, state, 'damaged');
    const short = plans.find(({ end, known }) => end < known);
    if (short !== undefined)
      throw refusal(`neither the store nor a checkpoint has all of partition ${short.lineage.number}`);
    const keptAs = await writeLog(remains, options, plans);
    const step = 'The log was written again from the store and its intact entries, and no write is lost';
    folder.warn(damageMessage(damage.message, keptAs, step));
    await releaseSetAside(fileFolder(folder.disk, folder.paths.log));
  } finally {
    await remains.close();
  }
}

/**
 * Plans the containers whose logs lack entries. In a wider scope, it also plans those with a partition that
 * has no intact checkpoint from which its log goes on.
 */
export async function planPartitions(
  remains: ShardRemains,
  state: AccountState,
  scope: Scope,
): Promise<PartitionPlan[]> {
  const dropped = new Set(remains.log.dropped());
  const copies = movesOf(state).flatMap((move) =>
    move.to === state.shard ? { partitions: partsOf(move).map(({ copy }) => copy) } : [],
  );
  const changed: PartitionPlan[] = [];
  // The partitions of one container share logs, and so do the copies that one move is making.
  for (const { partitions } of [...Object.values(state.containers), ...copies]) {
    const all: Findings[] = [];
    for (const lineage of partitions) all.push(await examine(remains, lineage, scope));
    const isDamaged = all.some(
      ({ lineage, lost, tail, known }) => lost.length > 0 || known > tail || dropped.has(lineage.number),
    );
    const plans: PartitionPlan[] = [];
    if (isDamaged || scope !== 'damaged')
      for (const one of all) plans.push({ ...(await plan(remains, one)), isUntold: one.isUntold });
    const isChanged = isDamaged || plans.some(({ end, known }) => end < known);
    if (isChanged) changed.push(...plans);
  }
  return changed;
}

async function examine(remains: ShardRemains, lineage: Lineage, scope: Scope): Promise<Findings> {
  const { head, tail } = remains.extent(lineage);
  const lost: Lsn[] = [];
  for await (const { lsn, entries } of remains.entries(lineage, head))
    if (entries.length === 0) lost.push(lsn);
  const stored = await remains.storedLsn(lineage.number);
  const checkpointed = remains.catalog.of(lineage.number).at(-1)?.position.lsn ?? 0;
  let known = Math.max(tail, stored ?? 0, checkpointed);
  // Damaged files may be the only ones that show the writes which the log has lost.
  if (scope !== 'damaged' && !stored)
    for (const { lsn } of [
      ...(await remains.looseRuns(lineage.number)),
      ...(await remains.checkpointFiles(lineage)),
    ])
      known = Math.max(known, lsn);
  const isUntold = scope === 'doubted' && known === 0 && stored === undefined;
  return { lineage, head, tail, lost, stored: stored ?? 0, known: isUntold ? 1 : known, isUntold };
}

/** Keeps all writes with as much of the log as possible, or else as many writes as follow without a gap. */
async function plan(remains: ShardRemains, findings: Findings): Promise<PartitionPlan> {
  const { lineage, head, tail, lost, stored, known } = findings;
  const needed = Math.max(head - 1, lost.at(-1) ?? 0, known > tail ? known : 0);
  if (needed === 0) return { lineage, base: undefined, end: tail, known };
  let base = await remains.firstIntact(remains.checkpoints(lineage, needed));
  if (base === undefined && stored >= Math.max(1, head - 1)) {
    const newest = await remains.firstIntact(remains.checkpoints(lineage, stored));
    if (newest === undefined) await remains.checkpointStore(lineage);
  }
  base ??= await remains.firstIntact(remains.checkpoints(lineage, head - 1).reverse());
  const start = base?.position.lsn ?? 0;
  if (start < head - 1) return { lineage, base: undefined, end: 0, known };
  const gap = lost.find((lsn) => lsn > start) ?? Math.max(start, tail) + 1;
  return { lineage, base, end: gap - 1, known };
}

/** Replaces the log, without the partitions that `isLeftOut` accepts. Returns the old segments' new names. */
export async function writeLog(
  remains: ShardRemains,
  options: FileLogOptions,
  plans: readonly PartitionPlan[],
  isLeftOut: (number: PartitionNumber) => boolean = () => false,
): Promise<string[]> {
  const planned = new Set(plans.flatMap(({ lineage }) => logsOf(lineage)));
  const isCopied = (number: PartitionNumber) => !planned.has(number) && !isLeftOut(number);
  for (const { lineage, base } of plans) if (base !== undefined) await adopt(remains, lineage.number, base);
  return replaceFileLog(options, async (log) => {
    for (const one of plans) await writePlanned(remains, log, one);
    for (const number of remains.log.partitions().filter(isCopied)) await copyLog(remains, log, number);
    const dropped = remains.log.dropped().filter(isCopied);
    await Promise.all(dropped.map((number) => log.drop(number)));
  });
}

/** Gives a partition its own copy of an ancestor's checkpoint. */
async function adopt({ catalog }: ShardRemains, partition: PartitionNumber, base: Checkpoint): Promise<void> {
  const { blobs } = catalog;
  const published = renamedCheckpoint(base.name, { partition });
  if (catalog.find(published) !== undefined) return;
  const name = renamedCheckpoint(published, { stage: 'writing' });
  const read = (offset: number) => blobs.read(base.name, offset, PIECE_BYTES);
  await copyBlob({ blobs, name, sizeBytes: base.sizeBytes, read, onProgress: () => undefined });
  await catalog.publish(name);
  const copy = catalog.find(published);
  if (copy === undefined || !(await catalog.verify(copy)))
    throw new LogDamagedError(`the disk does not keep a copy of the checkpoint ${base.name} intact`);
}

async function writePlanned(remains: ShardRemains, log: Log, plan: PartitionPlan): Promise<void> {
  const { lineage, base, end } = plan;
  const { number, range } = lineage;
  const start = base?.position.lsn ?? 0;
  const inherited = remains.extent(lineage).tail - remains.log.tail(number);
  if (start > 0) await log.startAt(number, start);
  for await (const { lsn, entries } of remains.entries(lineage, start + 1)) {
    if (lsn > end) break;
    const own =
      lsn > inherited ? entries : entries.map((entry) => withoutOthers(entry, (key) => holds(range, key)));
    await log.append(number, lsn - 1, own);
  }
  assert(log.tail(number) === end, 'a new log ends where its plan says');
}

/** A log that has lost entries and no plan serves no partition. It keeps what follows its last gap. */
async function copyLog(remains: ShardRemains, log: Log, number: PartitionNumber): Promise<void> {
  const head = remains.log.head(number);
  if (head > 1) await log.startAt(number, head - 1);
  for await (const { lsn, entries } of remains.entries({ number }, head)) {
    if (entries.length === 0) await log.startAt(number, lsn);
    else await log.append(number, lsn - 1, entries);
  }
}
