import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { ForksPoolWorker, type PoolRunnerInitializer } from 'vitest/node';

const NAME = 'namespaces';
const SCRIPT = fileURLToPath(new URL('./namespaces.sh', import.meta.url));
const UNSHARE = ['--user', '--map-root-user', '--net', 'sh', SCRIPT];

/**
 * Runs test files within namespaces.sh where the machine allows it; elsewhere as usual, with the reason in
 * CHAOS_WHY_PROXIES. Node.js cannot enter a namespace once it runs, so no test could do this for itself.
 */
export const NAMESPACE_POOL: PoolRunnerInitializer = {
  name: NAME,
  createPoolWorker: (options) => new NamespaceWorker(options),
};

class NamespaceWorker extends ForksPoolWorker {
  override readonly name = NAME;

  override start(): Promise<void> {
    const why = whyProxies();
    if (why !== undefined) {
      this.env = { ...this.env, CHAOS_WHY_PROXIES: why };
      return super.start();
    }
    // Vitest forks at once, and has no setting for the program: `fork` takes that of this process.
    const { execPath } = process;
    this.execArgv = [...UNSHARE, execPath, ...this.execArgv];
    process.execPath = 'unshare';
    try {
      return super.start();
    } finally {
      process.execPath = execPath;
    }
  }
}

/** Tries it out: systems refuse in more ways than one could ask about. */
function whyProxies(): string | undefined {
  if (process.env.CHAOS_LINKS === 'proxies') return 'CHAOS_LINKS asks for them';
  const { error, status, stderr } = spawnSync('unshare', [...UNSHARE, 'true'], { encoding: 'utf8' });
  if (status === 0) return undefined;
  return `no network namespaces: ${error?.message ?? stderr.split('\n')[0]}`;
}
