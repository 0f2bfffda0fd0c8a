import { defineConfig } from 'vitest/config';
import { FailedTests } from './scripts/failed-tests.js';
import { SlowestFiles } from './scripts/slowest-files.js';
import { tiered } from './test/tiers.ts';

/** The slow tier of each project: stress tests, exhaustive searches, and long series of restarts. */
const SLOW: Record<string, string[]> = {
  unit: [
    'src/index/vector/vector-index.test.ts',
    'src/partition/indexing/index-conversion.test.ts',
    'src/partition/write/unique-index.test.ts',
    'src/regex/backtracking-matcher.test.ts',
    'src/sql/eval/evaluate.test.ts',
    'src/sql/eval/long-work.test.ts',
    'src/sql/execution/column-scan.test.ts',
    'src/sql/execution/execute.test.ts',
    'src/sql/execution/group-order.test.ts',
    'src/sql/execution/page-rows.test.ts',
    'src/sql/execution/ranked-execution.test.ts',
    'src/sql/functions/function-table.test.ts',
    'test/integration/api/mongo/index-plans.test.ts',
    'test/integration/cli/pruned-backups.test.ts',
    'test/integration/index/many-points.test.ts',
    'test/integration/merge/any-history.test.ts',
    'test/integration/partition/indexed-queries.test.ts',
    'test/integration/server/compound-faults.test.ts',
    'test/integration/server/conflict-hub.test.ts',
    'test/integration/server/hub-under-load.test.ts',
    'test/integration/server/log-keep.test.ts',
    'test/integration/server/strong-expiry.test.ts',
    'test/integration/sql/gathering.test.ts',
    'test/integration/sql/kept-pieces.test.ts',
    'test/integration/sql/memory-bounds.test.ts',
    'test/integration/sql/selective-filters.test.ts',
    'test/integration/sql/spatial-turns.test.ts',
    'test/integration/sql/turns.test.ts',
  ],
  sim: [
    'test/simulation/mutations/*.test.ts',
    'test/simulation/apis/*.test.ts',
    'test/simulation/cluster/cluster-faults.test.ts',
    'test/simulation/cluster/mongo-snapshots.test.ts',
    'test/simulation/cluster/mongo-faults.test.ts',
    'test/simulation/cluster/mongo-ordered-inserts.test.ts',
    'test/simulation/cluster/mongo-spanning.test.ts',
    'test/simulation/cluster/mongo-transactions.test.ts',
    'test/simulation/cluster/mongo-wide-streams.test.ts',
    'test/simulation/cluster/control-plane.test.ts',
    'test/simulation/cluster/control-traffic.test.ts',
    'test/simulation/cluster/registrar-stories.test.ts',
    'test/simulation/cluster/growth-connections.test.ts',
    'test/simulation/cluster/growth-stories.test.ts',
    'test/simulation/cluster/injected-faults.test.ts',
    'test/simulation/cluster/log-groups.test.ts',
    'test/simulation/cluster/move-stories.test.ts',
    'test/simulation/cluster/shard-budgets.test.ts',
    'test/simulation/cluster/object-stories.test.ts',
    'test/simulation/cluster/placement-stories.test.ts',
    'test/simulation/cluster/seeding-stories.test.ts',
    'test/simulation/cluster/shard-stories.test.ts',
    'test/simulation/cluster/shard-succession.test.ts',
    'test/simulation/cluster/spread-reads.test.ts',
    'test/simulation/cluster/tenants.test.ts',
    'test/simulation/hubs.test.ts',
    'test/simulation/levels.test.ts',
    'test/simulation/runner/shrinking.test.ts',
    'test/simulation/storage.test.ts',
    'test/simulation/seeds.test.ts',
    'test/simulation/workloads/transfers.test.ts',
  ],
  e2e: [
    'test/e2e/missing-logs.test.ts',
    'test/e2e/log-keep.test.ts',
    'test/e2e/backup.test.ts',
    'test/e2e/cluster-nodes.test.ts',
    'test/e2e/copy.test.ts',
    'test/e2e/copy-follow.test.ts',
    'test/e2e/log-crash.test.ts',
    'test/e2e/processes.test.ts',
    'test/e2e/promises.test.ts',
    'test/e2e/recovery.test.ts',
    'test/e2e/start-and-stop.test.ts',
    'test/e2e/store-damage.test.ts',
    'test/e2e/store-damage-sweep.test.ts',
    'test/e2e/trimming.test.ts',
  ],
};

const project = (name: string, include: string[], extra: Record<string, unknown> = {}) => ({
  // Without the module cache, a run of one test file spends most of its time transforming the source.
  test: {
    name,
    ...tiered(new URL('.', import.meta.url), include, SLOW[name] ?? []),
    environment: 'node',
    expect: { poll: { timeout: 30_000 } },
    experimental: { fsModuleCache: true },
    ...extra,
  },
});

/** Tests allocate many short-lived objects: with more room, the garbage collector runs less often. */
const LARGE_YOUNG_GENERATION = ['--min-semi-space-size=16', '--max-semi-space-size=64'];

// Each kind of test has its own files and time limit; see CONTRIBUTING.md.
export default defineConfig({
  test: {
    // By itself the runner leaves one core to itself: half of two.
    maxWorkers: '100%',
    reporters: ['default', new SlowestFiles(), new FailedTests()],
    projects: [
      // Generous: what hangs is found all the same, and a loaded machine fails nothing.
      project('unit', ['src/**/*.test.ts', 'test/{integration,semantics,checkers}/**/*.test.ts'], {
        setupFiles: ['test/kit/properties.ts', 'test/kit/byte-equality.ts'],
        execArgv: LARGE_YOUNG_GENERATION,
        // Modules keep nothing but caches, so files may share them: to load them for each doubles the time.
        isolate: false,
        testTimeout: 240_000,
        hookTimeout: 180_000,
      }),
      project('console', ['console/test/*.test.ts'], {
        testTimeout: 240_000,
        hookTimeout: 120_000,
        server: { deps: { external: [/\/dist\/cli\//] } },
      }),
      project('tidy', ['test/tidy.test.ts'], { testTimeout: 60_000 }),
      project('sim', ['test/simulation/**/*.test.ts'], {
        isolate: false,
        execArgv: LARGE_YOUNG_GENERATION,
        testTimeout: 600_000,
      }),
      project('e2e', ['test/e2e/**/*.test.ts'], {
        testTimeout: 300_000,
        hookTimeout: 180_000,
      }),
    ],
  },
});
