import { defineConfig } from 'vitest/config';
import { TestResults } from '../../scripts/test-results.js';

const { CLUSTER_NAMESPACES, CLUSTER_SHORT, CLUSTER_UPGRADE, VITEST_COMMAND } = process.env;
/** These need the build of a release. */
const UPGRADES = ['cluster/upgrade.test.ts', 'cluster/full-stop.test.ts'];
/** These need HAProxy, and fixed ports. */
const DOCUMENTED = ['cluster/documented.test.ts', 'cluster/haproxy.test.ts'];
const LONG = [
  'cluster/growth.test.ts',
  'cluster/hung-primary.test.ts',
  'cluster/log-outages.test.ts',
  'cluster/membership.test.ts',
  'cluster/mongo-bank.test.ts',
  'cluster/mongo-leaving.test.ts',
  'cluster/mongo-spanning.test.ts',
  'cluster/moves.test.ts',
  'cluster/objects.test.ts',
  'cluster/outages.test.ts',
  'cluster/promotion.test.ts',
  'cluster/registrar.test.ts',
  ...DOCUMENTED,
];
/** The machines of the documented set-up have users and mounts of their own. */
const hasMachines = CLUSTER_NAMESPACES === '1' && process.getuid() === 0;

// Each file runs a whole cluster, so one runs at a time.
export default defineConfig({
  test: {
    include: [`cluster/${CLUSTER_UPGRADE ?? '*'}.test.ts`],
    exclude: CLUSTER_UPGRADE
      ? []
      : [
          ...UPGRADES,
          ...(CLUSTER_SHORT === '1' ? LONG : []),
          ...(hasMachines || VITEST_COMMAND === 'list' ? [] : DOCUMENTED),
        ],
    maxWorkers: 1,
    reporters: ['verbose', new TestResults()],
    fsModuleCache: true,
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
