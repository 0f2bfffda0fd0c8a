import { defineConfig } from 'vitest/config';
import { TestResults } from '../../../scripts/test-results.js';

/** The short form: one file for each API, for access and for the provider. */
const SHORT = [
  'scripts',
  'access',
  'mongo/driver',
  'cassandra/driver',
  'table/table',
  'gremlin/gremlin',
  'provider/monitoring',
];

// Runs `suites/` with a cluster in place of each `orrery start`, and this folder, whose tests need one.
export default defineConfig({
  test: {
    include:
      process.env.CLUSTER_SHORT === '1'
        ? SHORT.map((name) => `suites/${name}?(.slow).test.ts`)
        : ['suites/**/*.test.ts', 'cluster/suites/*.test.ts'],
    globalSetup: ['harness/cluster/engines.ts', 'harness/server-pool.ts'],
    setupFiles: 'harness/clean-up.ts',
    env: { TEST_SDK: 'newest' },
    server: { deps: { external: [/\/dist\//] } },
    isolate: false,
    maxWorkers: 2,
    reporters: ['default', new TestResults()],
    expect: { poll: { timeout: 30_000 } },
    testTimeout: 180_000,
    hookTimeout: 180_000,
  },
});
