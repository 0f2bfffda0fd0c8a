/** The coordinator's part in a takeover: it waits for the heirs of each shard, and sets the fences. */
import { isDeepStrictEqual } from 'node:util';
import { type Directory, type Inheritance, shardState, shardsInTakeover } from '../../account/index.ts';
import type { RegionStatus } from '../../api/management/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { DrainOptions } from './drain.ts';
import { inheritanceOf } from './inheritance.ts';
import { StatusWatch } from './status-watch.ts';

interface TakeoverOptions extends DrainOptions {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
}

const POLL_MS = 20;
/** After `LATE_MS`, the takeover is waiting for a lost region. */
const LATE_POLL_MS = 200;
/** How long the shards that have their heirs wait for the others. */
const LATE_MS = 3_000;
/**
 * A region applies the parts of a commit across shards a moment apart. The heirs' writes must stay the same
 * for this long, so that the fences take all parts or none.
 */
const SETTLE_MS = 150;

/**
 * Ends the takeover in at least one shard. Resolves early if it is no longer wanted, or the epoch changes.
 * @throws DatabaseError if the directory refuses.
 */
export async function endTakeover(options: TakeoverOptions, isWanted: () => boolean): Promise<void> {
  const { runtime, directory, hosts, hostsOfShard } = options;
  const { epoch } = directory.state;
  const startMs = runtime.monotonicMs();
  const watches = new Map<DrainOptions['hosts'], StatusWatch<RegionStatus>>();
  const watchOf = (shard: number): StatusWatch<RegionStatus> => {
    const source = hostsOfShard(shard) ?? hosts;
    const watch = watches.get(source) ?? new StatusWatch((name) => source.status(name));
    watches.set(source, watch);
    return watch;
  };
  let last = { shards: [] as Inheritance[], sinceMs: startMs };
  while (isWanted() && directory.state.epoch === epoch) {
    const { state } = directory;
    const [running, nowMs] = [shardsInTakeover(state), runtime.monotonicMs()];
    const elapsedMs = nowMs - startMs;
    const shards = running.flatMap((shard) => {
      const watch = watchOf(shard);
      watch.ask(state.regions.map(({ name }) => name));
      return inheritanceOf(shardState(state, shard), (name) => watch.of(name), elapsedMs) ?? [];
    });
    if (!isDeepStrictEqual(shards, last.shards)) last = { shards, sinceMs: nowMs };
    const isSettled = state.shards === undefined || nowMs - last.sinceMs >= SETTLE_MS;
    if (isSettled && shards.length >= (elapsedMs < LATE_MS ? running.length : 1))
      return directory.execute({ kind: 'endTakeover', epoch, shards });
    await sleep(runtime, elapsedMs < LATE_MS ? POLL_MS : LATE_POLL_MS);
  }
}
