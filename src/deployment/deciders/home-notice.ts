/**
 * Lets the long requests of a home end before a planned move; see engine/links/long-requests.ts. The
 * first notice only waits for those that are running, so an abandoned transaction holds up no client. The
 * second also holds new ones, until the move has begun.
 */
import { type Directory, HOME_NOTICE_MS, type PendingTerm, shardNumbers } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { waitUntil } from '../../runtime/index.ts';
import type { DrainOptions } from './drain.ts';

interface NoticeOptions extends DrainOptions {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  /** Throws once the server is stopping. */
  readonly demandRunning: () => void;
}

const POLL_MS = 20;
/** A region that does not learn of a notice in this time is left to the drain, which names it. */
const LEARN_MS = 3_000;

/**
 * Calls `begin`, which begins the terms, while no long request runs on their containers.
 * @throws DatabaseError `ServiceUnavailable` if one does not end in time.
 */
export async function afterNotice<R>(
  options: NoticeOptions,
  terms: readonly PendingTerm[],
  begin: () => Promise<R>,
): Promise<R> {
  const { directory } = options;
  const rids = terms.flatMap((pending) => pending.rids ?? []);
  if (rids.length === 0) return begin();
  const regions = new Set(terms.flatMap(({ term }) => term.predecessors));
  try {
    for (const isHolding of [false, true]) {
      await directory.execute({ kind: 'setHomeNotice', rids, isHolding });
      await Promise.all([...regions].map((region) => awaitLongRequests(options, region)));
    }
    return await begin();
  } finally {
    await withdrawNotice(directory);
  }
}

export async function withdrawNotice(directory: NoticeOptions['directory']): Promise<void> {
  if (directory.state.homeNotice)
    await directory.execute({ kind: 'setHomeNotice', rids: [], isHolding: false });
}

async function awaitLongRequests(options: NoticeOptions, region: string): Promise<void> {
  const { runtime, directory, hosts, hostsOfShard, demandRunning } = options;
  const { revision } = directory.state;
  const startMs = runtime.monotonicMs();
  // A request runs in the process that the client has reached, whichever shard has its data.
  const all = new Set(shardNumbers(directory.state).map((shard) => hostsOfShard(shard) ?? hosts));
  const waits = [...all].map((one) => {
    const isDone = async (): Promise<boolean> => {
      demandRunning();
      const status = await one.status(region);
      if (status === undefined) return true;
      if (status.revision < revision) return runtime.monotonicMs() - startMs > LEARN_MS;
      return status.hasLongRequests !== true;
    };
    return waitUntil(runtime, isDone, { pollMs: POLL_MS, timeoutMs: HOME_NOTICE_MS });
  });
  if ((await Promise.all(waits)).includes(false))
    throw new DatabaseError(
      'ServiceUnavailable',
      `The home was not changed: a transaction or a long write is still running in '${region}'. ` +
        'Try again when it has ended.',
    );
}
