import { defineConfig } from 'vitest/config';

const { CLUSTER_RELEASE, CLUSTER_SHORT } = process.env;
const UPGRADE = 'cluster/upgrade.test.ts';

// Each file runs a whole cluster, so one runs at a time.
export default defineConfig({
  test: {
    include: [CLUSTER_RELEASE ? UPGRADE : 'cluster/*.test.ts'],
    exclude: CLUSTER_RELEASE
      ? []
      : [
          UPGRADE,
          ...(CLUSTER_SHORT === '1'
            ? ['cluster/growth.test.ts', 'cluster/membership.test.ts', 'cluster/objects.test.ts']
            : []),
        ],
    maxWorkers: 1,
    reporters: 'verbose',
    experimental: { fsModuleCache: true },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
