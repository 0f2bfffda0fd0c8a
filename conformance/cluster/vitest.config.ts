import { defineConfig } from 'vitest/config';

// Each file runs a whole cluster, so one runs at a time.
export default defineConfig({
  test: {
    include: ['cluster/*.test.ts'],
    exclude: process.env.CLUSTER_SHORT === '1' ? ['cluster/membership.test.ts'] : [],
    maxWorkers: 1,
    reporters: 'verbose',
    experimental: { fsModuleCache: true },
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
