/**
 * A partition's *stored views* are its items and indexes in the store. They are derived from the log, and can
 * be missing, outdated or half written after a crash. A *checkpoint* is a copy of them at one LSN, and a
 * *seed* is a checkpoint from another region that is waiting to replace the log.
 */
import { LogDamagedError } from '../../log/index.ts';
import { indexedLsn } from '../changes/change-index.ts';
import { decodePosition, type Position, START } from '../codec/record.ts';
import { positionKey } from '../codec/store-key.ts';
import type { CheckpointCatalog } from '../history/checkpoint-catalog.ts';
import type { Checkpoint } from '../history/checkpoint-file.ts';
import type { PartitionHistory } from '../history/partition-history.ts';
import { clearViews, storedLsn } from '../stored/stored-partitions.ts';
import { installSeed } from './install-seed.ts';
import { type LoadTarget, loadCheckpoint } from './load-checkpoint.ts';
import { ViewsLostError } from './rebuild-sources.ts';

/**
 * Before a partition opens, brings its views to a position from which its log can be replayed. Installs a
 * seed if there is one, and replaces missing or unusable views by the newest intact checkpoint.
 * @throws ViewsLostError when the log is trimmed and no intact checkpoint is left.
 * @throws LogDamagedError when the log ends before the store.
 */
export async function recoverViews(history: PartitionHistory, target: LoadTarget): Promise<void> {
  const { log, catalog } = history;
  const stored = storedLsn(target.store, target.number);
  // An empty partition loads its seed before its log begins there.
  const isSeeded =
    log.tail() === 0 && catalog?.of(target.number, 'seed').some((one) => one.position.lsn === stored);
  // The store takes only durable entries, so the log has lost some, and the store may be their last copy.
  if (stored > log.tail() && !isSeeded) {
    throw new LogDamagedError(
      `partition ${target.number}: the log ends at entry ${log.tail()}, but the store has ${stored}`,
    );
  }
  if (catalog !== undefined) await reconcile(history, catalog, target);
  const { lsn } = storedPosition(target);
  // Only views that were being cleared or loaded are ahead of the log by now.
  if (lsn > log.tail()) await clearViews(target.store, target.number);
  const isUsable = lsn > 0 && lsn <= log.tail() && indexedLsn(target.store, target.number) >= log.head() - 1;
  if (!isUsable && !(await loadNewest(history, target)) && log.head() > 1) {
    throw new ViewsLostError(
      `partition ${target.number}: the log starts at ${log.head()}, and neither the store nor an intact ` +
        'checkpoint reaches that far',
    );
  }
  await history.findBase(storedPosition(target));
}

function storedPosition({ store, number }: LoadTarget): Position {
  const stored = store.get(positionKey(number));
  return stored === undefined ? START : decodePosition(stored);
}

async function loadNewest(history: PartitionHistory, target: LoadTarget): Promise<boolean> {
  for (;;) {
    const newest = history.checkpoints().at(-1);
    if (newest === undefined) return false;
    if (await loadIfIntact(newest, history, target)) return true;
  }
}

/** Sets a damaged checkpoint aside. Views that were empty stay empty then, and others stay as they are. */
async function loadIfIntact(
  checkpoint: Checkpoint,
  { catalog }: PartitionHistory,
  target: LoadTarget,
): Promise<boolean> {
  // Outdated views may still be the last copy of some items.
  const { lsn } = storedPosition(target);
  if (lsn > 0 && (await catalog?.verify(checkpoint)) === false) return false;
  try {
    await loadCheckpoint(checkpoint, target, catalog?.onLoading);
    return true;
  } catch (error) {
    await catalog?.discard(checkpoint, error);
    await clearViews(target.store, target.number);
    return false;
  }
}

/** Installs or deletes seeds, and deletes checkpoints that are ahead of the log. Repeatable after a crash. */
async function reconcile(
  history: PartitionHistory,
  catalog: CheckpointCatalog,
  target: LoadTarget,
): Promise<void> {
  // An empty partition has no views to lose, so one pass both verifies and loads its seed.
  const isIntact = (seed: Checkpoint): Promise<boolean> =>
    history.log.tail() === 0 ? loadIfIntact(seed, history, target) : catalog.verify(seed);
  for (const number of history.log.lineage) {
    const log = history.log.upTo(number);
    for (const checkpoint of catalog.of(number)) {
      if (checkpoint.position.lsn > log.tail()) await catalog.remove(checkpoint);
    }
    if (catalog.of(number, 'seed').length === 0) continue;
    await catalog.installations.take(async () => {
      for (const seed of catalog.of(number, 'seed')) await installSeed(seed, log, history, catalog, isIntact);
    });
  }
}
