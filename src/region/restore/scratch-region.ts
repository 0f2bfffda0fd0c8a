/**
 * Turns the checkpoints and log entries of some containers into their items. A region that has no clients and
 * no peers replays them, so merges, rollbacks and unfinished transactions end as they would in a server.
 * Its files are encrypted with a key that only this process has.
 */
import {
  type AccountState,
  type ContainerRecord,
  familyOf,
  openEmbeddedDirectory,
} from '../../account/index.ts';
import type { RestoredItem } from '../../api/management/index.ts';
import { asBuffer } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type BlobStore,
  createFileBlobStore,
  createMemoryLog,
  type Log,
  openFileLog,
  TemporaryKey,
} from '../../log/index.ts';
import { fencesOver, STORE_FORMAT, storedItemBytes, storedItems } from '../../partition/index.ts';
import { normalizeContainer } from '../../resource/index.ts';
import { createLocalNetwork, type Disk, type Runtime, waitUntil } from '../../runtime/index.ts';
import { createScriptPool } from '../../script/index.ts';
import { openStore, type Store } from '../../store/index.ts';
import { openRegion } from '../region.ts';
import type { Region } from '../region-interface.ts';
import { sealedStore } from './sealed-store.ts';

export interface ScratchOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  /** Created, and deleted at the end. */
  readonly folder: string;
  /** A restored account that has only the wanted containers. */
  readonly state: AccountState;
  /** Writes the containers' checkpoints and entries. */
  readonly fill: (target: { readonly log: Log; readonly blobs: BlobStore }) => Promise<void>;
}

export interface ScratchItems {
  /** The size of all items. */
  readonly totalBytes: number;
  /** In insertion order within each partition. */
  of(container: ContainerRecord): AsyncGenerator<RestoredItem>;
}

const SETTLE_MS = 60_000;
const POLL_MS = 20;
const NEVER_BYTES = Number.MAX_SAFE_INTEGER;

/** Replays the containers in a temporary folder, and lets `use` read their items. */
export async function withScratchItems<T>(
  options: ScratchOptions,
  use: (items: ScratchItems) => Promise<T>,
): Promise<T> {
  const { disk, folder, state } = options;
  await disk.makeDirectory(folder, 'owner');
  let store: Store | undefined;
  try {
    const key = new TemporaryKey(options.runtime);
    const stored = await openStore({
      disk,
      runtime: options.runtime,
      directory: `${folder}/store`,
      formatVersion: STORE_FORMAT,
    });
    store = sealedStore(stored, key);
    await replay(options, store, key);
    return await use(itemsIn(store, state));
  } finally {
    await store?.close();
    await disk.removeTree(folder);
  }
}

function itemsIn(store: Store, { containers, fencing }: AccountState): ScratchItems {
  const partitions = Object.values(containers).flatMap((container) => container.partitions);
  return {
    totalBytes: partitions.reduce((sum, { number }) => sum + storedItemBytes(store, number), 0),
    async *of(container) {
      for (const record of container.partitions) {
        const fences = fencesOver(fencing.fences[familyOf(record)] ?? [], record.range);
        for await (const { body, ttl, isUnindexed, previousValues } of storedItems(
          store,
          record.number,
          fences,
        ))
          yield { body: asBuffer(body), ttl, isUnindexed, previousValues };
      }
    },
  };
}

async function replay(
  { runtime, disk, folder, state, fill }: ScratchOptions,
  store: Store,
  key: TemporaryKey,
): Promise<void> {
  const closers: (() => unknown)[] = [];
  try {
    const log = key.sealLog(await openFileLog({ runtime, disk, directory: `${folder}/log` }));
    closers.push(() => log.close());
    const blobs = key.sealBlobs(createFileBlobStore(disk, `${folder}/checkpoints`));
    await fill({ log, blobs });
    const accountLog = createMemoryLog({ runtime });
    closers.push(() => accountLog.close());
    const directory = await openEmbeddedDirectory({ runtime, log: accountLog, initial: inert(state) });
    const runner = createScriptPool({ runtime });
    closers.push(
      () => directory.close(),
      () => runner.close(),
    );
    const failures: unknown[] = [];
    const region = await openRegion({
      runtime,
      log,
      store,
      directory,
      runner,
      network: createLocalNetwork(runtime),
      storage: { blobs, checkpointBytes: NEVER_BYTES },
      rangeBytesMax: NEVER_BYTES,
      region: state.regions[0]?.name ?? '',
      listenAddresses: { replication: 'replication', forwarding: 'forwarding' },
      addressesOf: () => undefined,
      onFailed: (reason) => failures.push(reason),
    });
    const { partitions } = region;
    const isPreparing = () =>
      [...partitions.numbers()].some((one) => partitions.get(one)?.prepared.own.length);
    const isOver = () => !isPreparing() || failures.length > 0;
    await waitUntil(runtime, isOver, { pollMs: POLL_MS, timeoutMs: SETTLE_MS });
    if (isPreparing())
      failures.push(new DatabaseError('Conflict', 'A transaction of that moment has no outcome; move --at.'));
    if (failures.length === 0) await correctRaces(region).catch((error: unknown) => failures.push(error));
    await (failures.length === 0 ? region.close() : region.abandon());
    if (failures.length > 0) throw failures[0];
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

/**
 * Logs the corrections that the regions had yet to make, such as joining upserts of one unique value. Without
 * peers every write is stable, but one correction may call for another.
 */
async function correctRaces(region: Region): Promise<void> {
  const partitions = [...region.partitions.numbers()].flatMap((one) => region.partitions.get(one) ?? []);
  const countEntries = () => partitions.reduce((sum, partition) => sum + partition.tail(), 0);
  for (let known = -1; known < countEntries();) {
    known = countEntries();
    await region.collect();
  }
}

/** The account with one region, and without all that would change items or take time: expiry and indexes. */
function inert(state: AccountState): AccountState {
  const [regions, others] = [state.regions.slice(0, 1), state.regions.slice(1)];
  const { indexingPolicy } = normalizeContainer(
    { id: 'unindexed', indexingPolicy: { indexingMode: 'none', automatic: false } },
    { allowMissingKey: true },
  );
  const containers = Object.values(state.containers).map((record) => {
    const { splits: _splits, merges: _merges, formerNames: _names, term: _term, ...rest } = record;
    const {
      defaultTtl: _ttl,
      secondaryIndex: _index,
      indexedBy: _indexes,
      model,
      ...own
    } = record.definition;
    const { schema: _schema, sortedIndexes: _sorted, ...plain } = model ?? { api: 'table' };
    return [record.rid, { ...rest, definition: { ...own, indexingPolicy, ...(model && { model: plain }) } }];
  });
  return {
    ...state,
    regions,
    retiredOrigins: [...state.retiredOrigins, ...others.map(({ origin }) => origin)],
    quorum: { ...state.quorum, origins: regions.map(({ origin }) => origin) },
    topology: { kind: 'auto' },
    containers: Object.fromEntries(containers),
    offers: {},
    scripts: {},
  };
}
