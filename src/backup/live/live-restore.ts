/**
 * Restores a database or a container into a running account. This process reads the backup, with its own
 * credentials and keys, and sends the items. The server never learns where the backup is. For a restore
 * without a backup, the server plays both parts; see kept-restores.ts.
 *
 * The server first *stages* the containers: it creates them hidden. This process then rebuilds the items in a
 * temporary folder, loads them in batches, and waits until the regions have them. At last the server
 * *publishes* all containers in one step. It discards staged containers that this process stops renewing.
 *
 * The items are written as new versions, so replication, shards and indexes treat them as any write. All APIs
 * store items in one form, so only schemas need code of an API.
 *
 * Rejected: with the backup's location in the request, a caller could make the server read its files or reach
 * other hosts. The backup's checkpoints cannot be installed as they are, because their versions name the
 * origins and ranges of another moment.
 */
import { tmpdir } from 'node:os';
import type { ContainerRecord } from '../../account/index.ts';
import type { RestoredHomes, RestoredItem, RestorePiece } from '../../api/management/index.ts';
import type { RestoreOrder, RestoreResult } from '../../api/protocol/index.ts';
import { type BlobStore, readKeyFile } from '../../log/index.ts';
import { type ScratchItems, withScratchItems } from '../../region/index.ts';
import { type Cancel, type Disk, type Runtime, sleep } from '../../runtime/index.ts';
import { type BackupPlace, whileReading } from '../backup-place.ts';
import { type BackupProgress, throttled } from '../backup-progress.ts';
import { decrypted } from '../encrypted-backup.ts';
import { type RestorePlan, restoreRegion } from '../restore.ts';
import { restoredDefinitions } from './definitions.ts';
import { type CallServer, callsThrough } from './restore-calls.ts';
import { nameOf, planSelection, type Selection } from './selection.ts';

export interface BackupSource {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly from: BackupPlace;
  /** The path of `--encryption-key-file`. */
  readonly keyFile?: string | undefined;
}

export interface LiveRestore {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly order: RestoreOrder;
  /** Opens the backup for `use`. */
  readonly read: <T>(use: (blobs: BlobStore) => Promise<T>) => Promise<T>;
  /** Sends one request to the server. An error with `isTransient` says that a repeat may succeed. */
  readonly ask: (request: RestorePiece) => Promise<Buffer>;
  readonly onProgress: (progress: BackupProgress) => void;
}

const BATCH = { items: 500, bytes: 768 << 10 };
const RENEW_MS = 30_000;
/** A call is repeated for this long, which outlasts a restart or a change of leader. */
const PATIENCE_MS = 120_000;
const RETRY_MS = { first: 50, max: 2_000 };
/** After this long, the containers are published although a region lacks items. */
const REGIONS_MS = 120_000;

/** Opens a backup for `use`, decrypted if need be. @throws BackupError, EncryptionKeyError */
export async function readBackup<T>(source: BackupSource, use: (blobs: BlobStore) => Promise<T>): Promise<T> {
  const { runtime, disk, from, keyFile } = source;
  const keys = await readKeyFile({ runtime, disk }, keyFile);
  return whileReading(runtime, disk, from, async (stored) => use(await decrypted(runtime, stored, keys)));
}

/** As `restoreIntoAccount`, and tells the server how far it is. A lost report stops nothing. */
export async function restoreAnnounced(options: LiveRestore): Promise<RestoreResult> {
  const { runtime, order } = options;
  const [id, once] = [runtime.uuid(), callsThrough(runtime, options.ask, nameOf(order))];
  const announce = () => once('announce', { id, order });
  const ignore = () => undefined;
  await announce();
  const stopAnnouncing = every(runtime, RENEW_MS, announce);
  const onProgress = (progress: BackupProgress) => {
    options.onProgress(progress);
    once('progress', { id, progress }).catch(ignore);
  };
  try {
    const result = await restoreIntoAccount({ ...options, onProgress }, once);
    await once('report', { id, result }).catch(ignore);
    return result;
  } catch (error) {
    // The message can name the backup's place, which the server does not learn.
    await once('report', { id, error: 'orrery restore has failed; see its output' }).catch(ignore);
    throw error;
  } finally {
    stopAnnouncing();
  }
}

/** Restores from a backup. @throws as `restoreSelection` */
export async function restoreIntoAccount(
  options: LiveRestore,
  once: CallServer = callsThrough(options.runtime, options.ask, nameOf(options.order)),
): Promise<RestoreResult> {
  // The last writes before a drop of a moment ago reach a continuous backup with its next pass.
  await once('awaitBackups');
  return options.read(async (blobs) => {
    const selection = await planSelection(blobs, options.order, reporting(options)('verifying'));
    return restoreSelection(options, selection, once);
  });
}

function reporting({ runtime, onProgress }: Omit<LiveRestore, 'read'>): Copying['during'] {
  const report = throttled(runtime, onProgress);
  return (phase) => (doneBytes, totalBytes) => report({ phase, doneBytes, totalBytes });
}

/** The containers appear all or none, and then the users. @throws BackupError, and the errors of `ask` */
export async function restoreSelection(
  options: Omit<LiveRestore, 'read'>,
  selection: Selection,
  once: CallServer = callsThrough(options.runtime, options.ask, nameOf(options.order)),
): Promise<RestoreResult> {
  const { runtime, order } = options;
  const { plan } = selection;
  const [call, during] = [patient(runtime, once), reporting(options)];
  const { database, users, ...others } = await restoredDefinitions(selection, order);
  const rids = await call('stage', database);
  const stopRenewing = every(runtime, RENEW_MS, () => once('renew', rids));
  try {
    const itemCounts = await copyItems({ ...options, plan, rids, call, during });
    const late = await awaitRegions(runtime, call, rids);
    const { warnings, lacksIndexes = false } = await call('publish', {
      itemCounts,
      indexes: others.indexes,
      homes: homesOf(selection, order, rids),
    });
    const leftOut: string[] = [];
    for (const user of users) leftOut.push(...(await call('addUser', { database: database.id, user })));
    return {
      atMs: plan.dataMs,
      containers: database.containers.map(({ definition }) => `${database.id}/${definition.id}`),
      itemCount: Object.values(itemCounts).reduce((sum, count) => sum + count, 0),
      warnings: [...plan.warnings, ...warnings, ...leftOut, ...late],
      isPartial: plan.isPartial || lacksIndexes || leftOut.length > 0,
    };
  } catch (error) {
    // If this fails too, the server discards the containers when they are no longer renewed.
    await once('discard', rids).catch(() => undefined);
    throw error;
  } finally {
    stopRenewing();
  }
}

function homesOf({ plan, database }: Selection, order: RestoreOrder, rids: readonly string[]): RestoredHomes {
  const records = Object.values(plan.state.containers);
  return {
    database: database.home,
    isWholeDatabase: order.container === undefined,
    containers: Object.fromEntries(rids.map((rid, index) => [rid, records[index]?.home])),
  };
}

interface Copying extends Pick<LiveRestore, 'runtime' | 'disk'> {
  readonly plan: RestorePlan;
  /** Of the staged containers, in the order of the plan's account. */
  readonly rids: readonly string[];
  readonly call: CallServer;
  readonly during: (phase: string) => (doneBytes: number, totalBytes: number) => void;
}

/** Returns how many items each staged container has got. */
function copyItems({ runtime, disk, plan, rids, call, during }: Copying): Promise<Record<string, number>> {
  const folder = `${tmpdir()}/orrery-restore-${runtime.uuid()}`;
  const fill: Parameters<typeof withScratchItems>[0]['fill'] = (target) =>
    restoreRegion(plan, target, during('reading'));
  return withScratchItems({ runtime, disk, folder, state: plan.state, fill }, async (scratch) => {
    const counts: Record<string, number> = {};
    let doneBytes = 0;
    for (const [index, container] of Object.values(plan.state.containers).entries()) {
      const rid = rids[index] ?? '';
      counts[rid] = 0;
      for await (const { items, bytes } of batchesOf(scratch, container)) {
        await call('load', { rid, items });
        counts[rid] += items.filter(({ previousValues }) => previousValues === undefined).length;
        doneBytes += bytes;
        during('restoring')(Math.min(doneBytes, scratch.totalBytes), scratch.totalBytes);
      }
    }
    return counts;
  });
}

async function* batchesOf(scratch: ScratchItems, container: ContainerRecord) {
  let batch = { items: [] as RestoredItem[], bytes: 0 };
  for await (const item of scratch.of(container)) {
    const isFull = batch.items.length === BATCH.items || batch.bytes + item.body.length > BATCH.bytes;
    const isOtherKind = !item.previousValues !== !batch.items[0]?.previousValues;
    if ((isFull || isOtherKind) && batch.items.length > 0) {
      yield batch;
      batch = { items: [], bytes: 0 };
    }
    batch.items.push(item);
    batch.bytes += item.body.length;
  }
  if (batch.items.length > 0) yield batch;
}

/** Returns a warning if a region still lacks items. */
async function awaitRegions(runtime: Runtime, call: CallServer, rids: readonly string[]): Promise<string[]> {
  for (const endMs = runtime.monotonicMs() + REGIONS_MS; ;) {
    const late = await call('awaitRegions', rids);
    if (late.length === 0) return [];
    if (runtime.monotonicMs() >= endMs) return [`${late.join(', ')} will get the remaining items later`];
  }
}

/** Repeats a call after a transient failure. Every call may take effect twice. */
export function patient(runtime: Runtime, call: CallServer): CallServer {
  return async (name, ...argument) => {
    const endMs = runtime.monotonicMs() + PATIENCE_MS;
    for (let delayMs = RETRY_MS.first; ; delayMs = Math.min(2 * delayMs, RETRY_MS.max)) {
      try {
        return await call(name, ...argument);
      } catch (error) {
        if (Object(error).isTransient !== true || runtime.monotonicMs() >= endMs) throw error;
      }
      await sleep(runtime, delayMs);
    }
  };
}

function every(runtime: Runtime, periodMs: number, work: () => Promise<unknown>): Cancel {
  const again = (): Cancel =>
    runtime.after(periodMs, () => {
      cancel = again();
      work().catch(() => undefined);
    });
  let cancel = again();
  return () => cancel();
}
