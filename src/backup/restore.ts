/**
 * Plans a restore to a point in time, and writes the chosen checkpoints and entries into a new region.
 *
 * For each partition, the plan takes the newest checkpoint that has only writes from before that time, and
 * the files with the log after it. Both come from one *chain*, an unbroken copy of one region's logs. A
 * partition's *log lineage* is the logs of the partitions that it was split from, followed by its own. A move
 * to another shard begins a further lineage. A checkpoint is unusable if it has writes that a failover later
 * cancelled (*fenced*).
 *
 * Partitions and fences are the latest that the backup knows, because a write can reach the log after a
 * split, or be cancelled by a later failover. An entry has only its hybrid time, so clock skew is reported
 * and not corrected: regions record when their clocks differed, and backups copy that record. The restored
 * account has new origins and a new token secret.
 */

import {
  type AccountState,
  applyCommand,
  type ContainerRecord,
  familyOf,
  hasJointCommits,
  lineagesOf,
  type PartitionRecord,
  userContainers,
} from '../account/index.ts';
import type { ListedCheckpoint } from '../api/management/index.ts';
import { type ClockSkew, hybridTime } from '../causality/index.ts';
import { type BlobStore, type Log, type Lsn, verifyBlocks } from '../log/index.ts';
import {
  Checkpoint,
  crossedFences,
  fencesOver,
  holds,
  latestTimeIn,
  renamedCheckpoint,
  withoutOthers,
} from '../partition/index.ts';
import { copyBlob, PIECE_BYTES } from '../region/index.ts';
import { accountAt, latestPolicies } from './account-at.ts';
import { BackupError, blobsOf, type Chain, type EntriesFile, readCatalog } from './backup-catalog.ts';
import { type EntrySource, findLimits, type PartitionPlan, restoredEntries } from './restored-entries.ts';

export interface RestorePlan extends EntrySource {
  readonly state: AccountState;
  /** Without the consistency prober's hidden container. */
  readonly containerCount: number;
  /** The moment that is restored, in Unix milliseconds. */
  readonly atMs: number;
  /** How far the newest data reaches: before `atMs` if every container was deleted after its last copy. */
  readonly dataMs: number;
  readonly partitions: readonly PartitionPlan[];
  readonly warnings: readonly string[];
  /** Whether acknowledged writes up to `atMs` may be missing. A warning names each such gap. */
  readonly isPartial: boolean;
}

export type OnProgress = (doneBytes: number, totalBytes: number) => void;

const iso = (ms: number) => new Date(ms).toISOString();
const sizeOf = (blobs: readonly { readonly sizeBytes: number }[]) =>
  blobs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

/** Picks the containers to restore from the account as it was at `momentMs`. */
type Select = (state: AccountState, momentMs: number) => readonly ContainerRecord[];

/**
 * Verifies a whole backup, or what it has of the selected containers, and finds what it takes to restore that
 * to `atMs`, or to its end. Damage to a blob that is not needed is a warning.
 * @throws BackupError, BlobDamagedError
 */
export async function planRestore(
  blobs: BlobStore,
  atMs: number | undefined,
  onProgress: OnProgress,
  select?: Select,
): Promise<RestorePlan> {
  const { prunedMs = Number.NEGATIVE_INFINITY, chains, clockSkews = [] } = await readCatalog(blobs);
  const chain = chooseChain(chains, atMs, prunedMs);
  const damages = await findDamage(blobs, select ? [] : chains.flatMap(blobsOf), onProgress);
  const refusal = (reason: string) => new BackupError([reason, ...damages.values()].join('; '));
  if (damages.has(chain.account.name)) throw refusal('the account cannot be restored');
  const account = await accountAt(blobs, chain, atMs ?? Number.POSITIVE_INFINITY);
  const momentMs = atMs ?? chain.untilMs;
  const newest = chains.findLast((one) => !damages.has(one.account.name)) ?? chain;
  let state = withoutHidden({ ...account.state, ...(await latestPolicies(blobs, newest)) }, momentMs);
  const selected = select?.(state, momentMs);
  if (selected !== undefined) {
    state = { ...state, containers: Object.fromEntries(selected.map((one) => [one.rid, one])) };
    for (const damage of await findDamage(blobs, blobsOfSome(chain, selected), onProgress))
      damages.set(...damage);
  }
  // Containers that end at this moment get all their writes, whatever the regions' clocks have dated them.
  const isToEnd = atMs === undefined || selected?.every(({ rid }) => account.ending.has(rid)) === true;
  const before = isToEnd ? Number.POSITIVE_INFINITY : hybridTime(atMs + 1);
  const warnings = [...damages.values()].map((damage) => `${damage}; this restore does not need it`);
  const gaps: string[] = [];
  const partitions: PartitionPlan[] = [];
  const joint: PartitionPlan[] = [];
  let dataMs = 0;
  for (const container of Object.values(state.containers)) {
    const name = `${state.databases[container.databaseRid]?.id}/${container.definition.id}`;
    const copiedMs = account.deleted.has(container.rid) ? copiedUntilMs(chain, container) : momentMs;
    if (copiedMs === 0) {
      gaps.push(`the container ${name} is left out: it was deleted before a backup copied it`);
      state = applyCommand(state, { kind: 'deleteContainer', rid: container.rid }).state;
      continue;
    }
    dataMs = Math.max(dataMs, Math.min(copiedMs, momentMs));
    if (copiedMs < momentMs)
      gaps.push(
        `the container ${name} is restored as of ${iso(copiedMs)}: it was deleted before the next backup`,
      );
    for (const record of container.partitions) {
      const plan = await planPartition({ blobs, state, before }, chain, record, damages);
      if (plan === undefined) throw refusal(`the container ${name} cannot be restored to ${iso(momentMs)}`);
      partitions.push(plan);
      if (hasJointCommits(container) && copiedMs >= momentMs) joint.push(plan);
    }
  }
  if (momentMs > chain.completeMs)
    gaps.push(
      `the backup may lack the last writes of ${chain.unreached.join(', ')}, which it could not reach`,
    );
  if (!isToEnd) warnings.push(...skewWarnings(clockSkews, atMs));
  const containerCount = userContainers(state).length;
  const { retired } = account;
  return {
    blobs,
    state,
    containerCount,
    atMs: momentMs,
    dataMs,
    before,
    partitions,
    joint,
    retired,
    warnings: [...gaps, ...warnings],
    isPartial: gaps.length > 0,
  };
}

/** Deletes the containers that were kept after their drop, or that a restore was filling. */
function withoutHidden(whole: AccountState, timeMs: number): AccountState {
  const account = withoutRestoreWindow(whole, timeMs);
  const records = Object.values(account.containers);
  const rids = records.filter(({ staged }) => staged).map(({ rid }) => rid);
  const state =
    rids.length === 0 ? account : applyCommand(account, { kind: 'discardRestored', rids, timeMs }).state;
  if (!records.some(({ dropped }) => dropped)) return state;
  return applyCommand(state, { kind: 'purgeDropped', isUrgent: true, timeMs }).state;
}

/** A backup does not carry the provider's settings, and so not the policy either. */
function withoutRestoreWindow(account: AccountState, timeMs: number): AccountState {
  if (account.restoreWindow === undefined) return account;
  const closed = applyCommand(account, { kind: 'moveRestoreWindow', keepMs: 0, timeMs }).state;
  const { restoreWindow: _window, past: _past, ...state } = closed;
  return state;
}

/** The checkpoints and entries that the chain has of these containers. */
function blobsOfSome(
  { checkpoints, logs }: Chain,
  containers: readonly ContainerRecord[],
): ListedCheckpoint[] {
  const numbers = new Set(containers.flatMap(({ partitions }) => partitions.flatMap(lineagesOf).flat()));
  return [
    ...checkpoints.filter(({ name }) => numbers.has(Number.parseInt(name, 10))),
    ...[...numbers].flatMap((number) => logs[number]?.files ?? []),
  ];
}

/** A fast clock also moves the dates of other regions' writes, because their hybrid clocks follow it. */
export function skewWarnings(skews: readonly ClockSkew[], atMs: number): string[] {
  return skews
    .filter(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs)
    .map(
      ({ differenceMs }) =>
        `clocks differed by at least ${(differenceMs / 1000).toFixed(1)} s around ${iso(atMs)}, so the ` +
        'restore may lack earlier writes of any region, or have later ones; if so, move --at by that much',
    );
}

function chooseChain(chains: readonly Chain[], atMs: number | undefined, prunedMs: number): Chain {
  if (atMs === undefined || chains.length === 0) {
    const last = chains.at(-1);
    if (last === undefined) throw new BackupError('no backup into this folder was completed');
    return last;
  }
  const covering = chains.filter(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs);
  // Prefers the earliest complete chain: it has the containers that were deleted before the next began.
  const chain = covering.find(({ completeMs }) => atMs <= completeMs) ?? covering.at(-1);
  if (chain !== undefined) return chain;
  const spans = chains.map(({ fromMs, untilMs }) => `${iso(fromMs)} to ${iso(untilMs)}`);
  const why = atMs < prunedMs ? `: --keep has pruned the time before ${iso(prunedMs)}` : '';
  throw new BackupError(`the backup does not cover ${iso(atMs)}${why}; it covers ${spans.join(', and ')}`);
}

/** What is wrong with each damaged or missing blob, by its name. */
async function findDamage(
  blobs: BlobStore,
  all: readonly ListedCheckpoint[],
  onProgress: OnProgress,
): Promise<Map<string, string>> {
  const totalBytes = sizeOf(all);
  const damages = new Map<string, string>();
  let doneBytes = 0;
  for (const { name, sizeBytes } of all) {
    const { damage } = await verifyBlocks(blobs, name, sizeBytes);
    if (damage !== undefined) damages.set(name, damage.message);
    doneBytes += sizeBytes;
    onProgress(doneBytes, totalBytes);
  }
  return damages;
}

/** When a pass last copied the container; 0 for never. */
export function copiedUntilMs({ logs }: Chain, { partitions }: ContainerRecord): number {
  return Math.max(
    ...partitions
      .flatMap(lineagesOf)
      .flat()
      .map((number) => logs[number]?.listedMs ?? 0),
  );
}

/** The newest usable checkpoint and the log after it; undefined when the chain lacks either. */
export async function planPartition(
  { blobs, state, before }: Pick<RestorePlan, 'blobs' | 'state' | 'before'>,
  chain: Chain,
  record: PartitionRecord,
  damages: ReadonlyMap<string, string>,
): Promise<PartitionPlan | undefined> {
  const lineages = lineagesOf(record);
  const fences = fencesOver(state.fencing.fences[familyOf(record)] ?? [], record.range);
  let checkpoint: Checkpoint | undefined;
  let start: Lsn = 0;
  for (const { name } of chain.checkpoints) {
    if (!lineages.flat().includes(Number.parseInt(name, 10)) || damages.has(name)) continue;
    const candidate = await Checkpoint.open(blobs, name);
    const { position } = candidate;
    if (position.lsn <= start || crossedFences(position, fences).length > 0) continue;
    if ((await latestTimeIn(candidate)) < before) [checkpoint, start] = [candidate, position.lsn];
  }
  const files = filesAfter(chain, lineages, start)?.filter(({ timeMin }) => timeMin < before);
  return files === undefined || files.some(({ name }) => damages.has(name))
    ? undefined
    : { record, checkpoint, files };
}

/** The files with a partition's entries after `start`; undefined if there is a gap. They may overlap. */
function filesAfter(
  chain: Chain,
  lineages: readonly (readonly number[])[],
  start: Lsn,
): EntriesFile[] | undefined {
  let files: EntriesFile[] = [];
  let reached = start;
  let isWhole = true;
  for (const lineage of lineages) {
    const logs = lineage.flatMap((number) => chain.logs[number] ?? []);
    if (lineage !== lineages.at(-1) && logs.length < lineage.length) continue;
    // The logs from before a move are needed only if the copy begins too late.
    if ((logs[0]?.head ?? 1) <= start + 1) [files, reached] = [[], start];
    let inherited: Lsn = 0;
    for (const log of logs) {
      isWhole = inherited + log.head <= reached + 1;
      if (!isWhole) break;
      files.push(...log.files.filter(({ lastLsn }) => inherited + lastLsn > reached));
      inherited += log.tail;
      reached = Math.max(reached, inherited);
    }
  }
  return isWhole ? files : undefined;
}

/** Fills an empty region with the plan's checkpoints and entries. Its store is built when it opens. */
export async function restoreRegion(
  plan: RestorePlan,
  target: { readonly log: Log; readonly blobs: BlobStore },
  onProgress: OnProgress,
): Promise<void> {
  const { blobs, partitions } = plan;
  const limits = await findLimits(plan);
  const totalBytes = sizeOf(
    partitions.flatMap(({ checkpoint, files }) => [checkpoint ?? { sizeBytes: 0 }, ...files]),
  );
  let doneBytes = 0;
  for (const partition of partitions) {
    const { record, checkpoint } = partition;
    if (checkpoint !== undefined) {
      const { name, sizeBytes, position } = checkpoint;
      const isCopied = await copyBlob({
        blobs: target.blobs,
        name: renamedCheckpoint(name, { partition: record.number }),
        sizeBytes,
        read: (offset) => blobs.read(name, offset, PIECE_BYTES),
        onProgress: (bytes) => onProgress(doneBytes + bytes, totalBytes),
      });
      if (!isCopied) throw new BackupError(`${name} changed during the restore`);
      await target.log.startAt(record.number, position.lsn);
      doneBytes += sizeBytes;
    }
    for await (const { entries, readBytes } of restoredEntries(plan, partition, limits)) {
      const own = entries.map((entry) => withoutOthers(entry, (key) => holds(record.range, key)));
      await target.log.append(record.number, target.log.tail(record.number), own);
      doneBytes += readBytes;
      onProgress(doneBytes, totalBytes);
    }
  }
}
