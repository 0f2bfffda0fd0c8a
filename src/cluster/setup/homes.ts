/** Turns the values of --directory and --log into the homes of logs. */
import {
  type Durability,
  loadLogEngine,
  ObjectEngine,
  type ObjectStorage,
  type StreamEncryption,
} from '../../log/index.ts';
import type { Disk, Runtime } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { COORDINATOR_LEASE_MS } from '../coordinator.ts';
import { fileHome, foreignHome, type Leadership, type LogHome, remoteHome } from '../logs/log-home.ts';
import type { ClusterDescription } from './credentials.ts';

export interface HomeContext {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly cluster: ClusterDescription;
  /** The node's address and folder. */
  readonly owner: string;
  readonly data: string;
  /** Set even without a key file, to refuse an encrypted log by name. Absent where no entry is read. */
  readonly encryption?: StreamEncryption;
  /** For the logs of shards, with `--objects`. */
  readonly objects?: ObjectStorage | undefined;
}

/** The address in a `node://` directory; undefined where the coordinator is elected. */
export function fixedCoordinator({ directory }: ClusterDescription): string | undefined {
  return /^node:\/\/(.+)/.exec(directory)?.[1];
}

export async function directoryHome(context: HomeContext): Promise<LogHome> {
  const { cluster, owner } = context;
  const fixed = fixedCoordinator(cluster);
  if (fixed !== undefined && fixed !== owner) return foreignHome(fixed);
  const url = fixed === undefined ? cluster.directory : 'file';
  return (
    await logHomes({ ...context, objects: undefined }, url, cluster.directoryDurability, COORDINATOR_LEASE_MS)
  )('directory');
}

/** The home of each stream at `url`, which may be `file`. */
export async function logHomes(
  context: HomeContext,
  url: string,
  durability: Durability,
  leaseMs = context.cluster.leaseMs,
): Promise<(stream: string) => LogHome> {
  const { runtime, cluster, data, objects } = context;
  if (url === 'file') return (stream) => fileHome({ ...context, root: `${data}/${stream}` });
  const openEngine = await loadLogEngine(url);
  return (stream) => {
    const name = `${cluster.clusterId}/${stream}`;
    const database = openEngine({ runtime, durability, stream: name });
    const engine = objects === undefined ? database : new ObjectEngine(database, objects, name);
    return remoteHome({ ...context, engine, leaseMs });
  };
}

/** Leads a new log while `work` runs. */
export async function fillLog(home: LogHome, work: (leadership: Leadership) => Promise<void>): Promise<void> {
  try {
    const leadership = await home.poll();
    if (leadership === undefined) throw new ClusterError('a log that should be new is in use');
    await work(leadership).finally(() => leadership.log.close());
  } finally {
    home.close?.();
  }
}
