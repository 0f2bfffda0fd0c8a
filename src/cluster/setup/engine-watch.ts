/** Tells the operator of problems in PostgreSQL or etcd before they stop a region. */
import type { Logger } from '../../base/index.ts';
import { type Durability, type EngineHealth, type LogEngine, loadLogEngine } from '../../log/index.ts';
import { createNodeRuntime, type Runtime } from '../../runtime/index.ts';
import { Loop } from '../loop.ts';

export interface EngineWatch {
  /** Undefined while the engine does not answer. */
  readonly latest: () => EngineHealth | undefined;
  close(): void;
}

/** The directory is checked less often: no status shows its figures, and its problems grow over days. */
const PAUSE_MS = { log: 5_000, directory: 60_000 };

/** Logs each warning, after `prefix`, when it first appears. Undefined for a log on a node's own disk. */
export async function watchEngine(
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
  url: string,
  durability: Durability,
  subject: keyof typeof PAUSE_MS,
  prefix = '',
): Promise<EngineWatch | undefined> {
  const engine = await openEngine(runtime, url, durability);
  if (engine === undefined) return undefined;
  let latest: EngineHealth | undefined;
  let logged: readonly string[] = [];
  const check = async () => {
    // The shards and the coordinator report an engine that they cannot reach.
    const health = await engine.health?.().catch(() => undefined);
    latest = health && { ...health, warnings: health.warnings.map((warning) => prefix + warning) };
    if (latest === undefined) return;
    for (const warning of latest.warnings)
      if (!logged.includes(warning)) logger.warn(`${subject}: ${warning}`);
    logged = latest.warnings;
  };
  const loop = new Loop(runtime, PAUSE_MS[subject], check, () => undefined);
  return {
    latest: () => latest,
    close() {
      void loop.stop();
      engine.close();
    },
  };
}

/** One check, for `cluster init`. An engine that does not answer has no warnings. */
export async function engineWarnings(url: string, durability: Durability): Promise<readonly string[]> {
  const engine = await openEngine(createNodeRuntime(), url, durability);
  const health = await engine?.health?.().catch(() => undefined);
  engine?.close();
  return health?.warnings ?? [];
}

async function openEngine(
  runtime: Runtime,
  url: string,
  durability: Durability,
): Promise<LogEngine | undefined> {
  if (url === 'file' || url.startsWith('node:')) return undefined;
  return (await loadLogEngine(url))({ runtime, durability, stream: 'health' });
}
