/**
 * Restores from the account's own restore window, inside the server.
 *
 * One backup pass copies the logs and checkpoints of the ordered containers from a region into a temporary
 * folder, encrypted with a key that only this process has. From there on it is the restore of a backup, with
 * the definitions taken from the account's past.
 */
import { tmpdir } from 'node:os';
import {
  clusterVersionOf,
  findRegion,
  hasJointCommits,
  lineagesOf,
  oldestRestorableMs,
  RESTORE_WINDOW_VERSION,
  servingRegions,
} from '../../account/index.ts';
import type { BackupListing, BackupRequest, Deployment } from '../../api/management/index.ts';
import type { RestoreOrder, RestoreResult } from '../../api/protocol/index.ts';
import { assert, SerialQueue } from '../../base/index.ts';
import { hybridTime, type Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type BlobStore, createFileBlobStore, type Log, TemporaryKey } from '../../log/index.ts';
import { type Cancel, type Disk, type Runtime, sleep } from '../../runtime/index.ts';
import { asRestored } from '../account-at.ts';
import { BackupError, readCatalog } from '../backup-catalog.ts';
import { serveBackup } from '../backup-service.ts';
import { BackupWriter } from '../backup-writer.ts';
import { planPartition, skewWarnings } from '../restore.ts';
import type { PartitionPlan } from '../restored-entries.ts';
import { type KeptSelection, selectKept } from './kept-selection.ts';
import { type LiveRestore, restoreSelection } from './live-restore.ts';
import type { Selection } from './selection.ts';

export interface KeptRestoresOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly deployment: Deployment;
  /** The log of the account directory. */
  readonly accountLog: Log;
  /** The retention of the account's backup policy, if it has one. */
  readonly retentionMs: () => number | undefined;
}

type Target = Pick<LiveRestore, 'order' | 'ask' | 'onProgress'>;

const SWEEP_MS = 60_000;
/** A concurrent trim, split or change of leader can make a pass fail. */
const PASSES = { max: 4, pauseMs: 1_000 };

/** Runs one restore at a time, and moves the window on. */
export class KeptRestores {
  readonly #options: KeptRestoresOptions;
  readonly #turns = new SerialQueue();
  readonly #stopFollowing: Cancel;
  #cancelSweep: Cancel | undefined;
  #isStopped = false;

  constructor(options: KeptRestoresOptions) {
    this.#options = options;
    this.#stopFollowing = options.deployment.directory.onChange((state, before) => {
      if (state.features !== before.features) this.#sweepIn(0);
    });
  }

  /** Call it before the account takes requests, so that a stored policy covers the first drop. */
  start(): Promise<void> {
    return this.#sweep();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopFollowing();
    this.#cancelSweep?.();
  }

  get isAvailable(): boolean {
    return Boolean(this.#options.deployment.directory.state.restoreWindow?.keepMs);
  }

  /** Why the window cannot serve the order; undefined if it can. */
  refusalOf(order: RestoreOrder): string | undefined {
    try {
      this.#select(order);
      return undefined;
    } catch (error) {
      if (error instanceof BackupError) return error.message;
      throw error;
    }
  }

  /** `target.ask` reaches this account or another. @throws BackupError, DatabaseError */
  restore(target: Target): Promise<RestoreResult> {
    return this.#turns.take(async () => {
      const { runtime, disk, deployment } = this.#options;
      const ask: Target['ask'] = async (piece) => {
        this.#demandRunning();
        return target.ask(piece).catch((error: unknown) => {
          throw isTransient(error) ? Object.assign(error, { isTransient: true }) : error;
        });
      };
      // A region that joined later, or was wiped, has only a checkpoint of the time before.
      for (const { origin } of servingRegions(deployment.directory.state)) {
        const folder = `${tmpdir()}/orrery-kept-${runtime.uuid()}`;
        try {
          const blobs = new TemporaryKey(runtime).sealBlobs(createFileBlobStore(disk, folder));
          const selection = await this.#plan(blobs, await this.#copy(blobs, origin, target));
          if (selection) return await restoreSelection({ ...target, runtime, disk, ask }, selection);
        } finally {
          await disk.removeTree(folder);
        }
      }
      throw new BackupError('no running region has the log of that time; choose a later one');
    });
  }

  #select(order: RestoreOrder): KeptSelection {
    const { runtime, deployment } = this.#options;
    return selectKept(deployment.directory.state, order, runtime.nowMs());
  }

  #demandRunning(): void {
    if (this.#isStopped) throw new BackupError('the server has stopped; order the restore again');
  }

  /** Makes a backup of the ordered containers alone, from the region `origin` if that is running. */
  async #copy(blobs: BlobStore, origin: Origin, { order, onProgress }: Target): Promise<KeptSelection> {
    const { runtime, accountLog, deployment: whole } = this.#options;
    let selection = this.#select(order);
    // A region need not catch up with the writes to other containers.
    const deployment = {
      directory: whole.directory,
      backup: async (region: string, request: BackupRequest) => whole.backup?.(region, request),
      async status(region: string) {
        const status = await whole.status(region);
        const partitions = status?.partitions.filter((one) => one.container in selection.state.containers);
        return status && partitions && { ...status, partitions };
      },
    };
    const ask = async (request: BackupRequest) => {
      if (request.kind !== 'release') this.#demandRunning();
      if (request.kind !== 'list') return serveBackup({ runtime, deployment, accountLog }, request);
      const answer = await serveBackup({ runtime, deployment, accountLog }, { ...request, origin });
      // Selects after the listing, so that the partitions include the children of a split meanwhile.
      selection = this.#select(order);
      return Buffer.from(JSON.stringify(narrowed(JSON.parse(answer.toString()), selection)));
    };
    const writer = await BackupWriter.open(
      { blobs, ask, onProgress: (doneBytes) => onProgress({ phase: 'reading', doneBytes }) },
      runtime.uuid(),
    );
    try {
      for (let passes = 1; ; passes++, await sleep(runtime, PASSES.pauseMs)) {
        try {
          this.#demandReached((await writer.pass()).unreached);
          return selection;
        } catch (error) {
          if (error instanceof BackupError || passes === PASSES.max) throw error;
        }
      }
    } finally {
      await writer.release();
    }
  }

  /** An operator who takes a region offline accepts that its last writes are missing. */
  #demandReached(unreached: readonly string[]): void {
    const { state } = this.#options.deployment.directory;
    const awaited = unreached.filter((name) => findRegion(state, name)?.phase !== 'offline');
    if (awaited.length === 0) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The restore would lack the last writes of ${awaited.join(', ')}. ` +
        'Order it again when that region is reachable, or has been taken offline.',
    );
  }

  /** Undefined if the copied logs begin too late. */
  async #plan(blobs: BlobStore, kept: KeptSelection): Promise<Selection | undefined> {
    const { chains, clockSkews = [] } = await readCatalog(blobs);
    const chain = chains.at(-1);
    assert(chain !== undefined, 'a pass leaves a chain');
    const { atMs, isToEnd, database, indexes } = kept;
    const state = asRestored(kept.state);
    const source = { blobs, state, before: isToEnd ? Number.POSITIVE_INFINITY : hybridTime(atMs + 1) };
    const [partitions, joint] = [[] as PartitionPlan[], [] as PartitionPlan[]];
    for (const container of Object.values(state.containers))
      for (const record of container.partitions) {
        const plan = await planPartition(source, chain, record, new Map());
        if (plan === undefined) return undefined;
        partitions.push(plan);
        if (hasJointCommits(container)) joint.push(plan);
      }
    const gaps = chain.unreached.map((name) => `the last writes of ${name} may be missing: it is offline`);
    const plan = {
      ...source,
      partitions,
      joint,
      retired: kept.state.retiredOrigins,
      containerCount: Object.keys(state.containers).length,
      atMs,
      dataMs: atMs,
      warnings: [...gaps, ...(isToEnd ? [] : skewWarnings(clockSkews, atMs))],
      isPartial: gaps.length > 0,
    };
    return { plan, database, indexes };
  }

  #sweepIn(delayMs: number): void {
    this.#cancelSweep?.();
    if (!this.#isStopped) this.#cancelSweep = this.#options.runtime.after(delayMs, () => void this.#sweep());
  }

  /** Frees what the window has passed. Opens it for a policy that was stored below its cluster version. */
  async #sweep(): Promise<void> {
    const { runtime, deployment, retentionMs } = this.#options;
    const { state } = deployment.directory;
    const timeMs = runtime.nowMs();
    const mayOpen = state.restoreWindow === undefined && clusterVersionOf(state) >= RESTORE_WINDOW_VERSION;
    const keepMs = mayOpen ? retentionMs() : undefined;
    const [oldest] = Object.values(state.past ?? {});
    this.#sweepIn(SWEEP_MS);
    if (!keepMs && (oldest === undefined || oldest.atMs > (oldestRestorableMs(state, timeMs) ?? 0))) return;
    // The next sweep tries again.
    await deployment.directory.execute({ kind: 'moveRestoreWindow', keepMs, timeMs }).catch(() => undefined);
  }
}

function isTransient(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && [408, 429, 503].includes(error.kind.status);
}

/** The listing without other containers, and without the account's history. */
function narrowed(listing: BackupListing, { state }: KeptSelection): BackupListing {
  const records = Object.values(state.containers).flatMap(({ partitions }) => partitions);
  const numbers = new Set(records.flatMap(lineagesOf).flat());
  const isWanted = ({ name }: { readonly name: string }) => numbers.has(Number.parseInt(name, 10));
  return {
    ...listing,
    logs: listing.logs.filter(({ partition }) => numbers.has(partition)),
    bases: listing.bases.filter(isWanted),
    newest: listing.newest.filter(isWanted),
    account: { changes: [] },
  };
}
