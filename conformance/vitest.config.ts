import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { NAMESPACE_POOL } from './chaos/namespace-pool.ts';

const common = {
  environment: 'node',
  expect: { poll: { timeout: 30_000 } },
  isolate: false,
  setupFiles: 'harness/clean-up.ts',
  testTimeout: 180_000,
  hookTimeout: 180_000,
} as const;

/** Those that take longest begin first, so that none of them goes on when all else is done. */
const LONG = ['chaos', 'changing-regions', 'durability', 'ranges', 'consistency', 'regions'];

/** What could depend on whether regions share a process runs both ways. The server reads the variable too. */
const BOTH_WAYS = ['regions', 'durability', 'consistency', 'ranges', 'changing-regions'].map(
  (name) => `suites/${name}.test.ts`,
);

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => {
      const place = LONG.findIndex((name) => moduleId.endsWith(`/${name}.test.ts`));
      return place < 0 ? LONG.length : place;
    };
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

// Every file has its own server process, so files may run beside each other. They wait for processes, disks
// and clocks more than they work: three at a time keep two cores busy.
export default defineConfig(({ mode }) => ({
  test: {
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: { ...common, name: 'conformance', include: ['suites/**/*.test.ts'], exclude: BOTH_WAYS },
      },
      {
        test: { ...common, name: 'one-process', include: BOTH_WAYS, env: { ORRERY_ISOLATION: 'none' } },
      },
      {
        test: { ...common, name: 'processes', include: BOTH_WAYS, env: { ORRERY_ISOLATION: 'process' } },
      },
      {
        // Each trouble once at each level in every test run; `npm run test:chaos` goes on for ten minutes.
        test: {
          ...common,
          name: 'chaos',
          pool: NAMESPACE_POOL,
          include: ['chaos/**/*.test.ts'],
          env: { CHAOS_SECONDS: process.env.CHAOS_SECONDS ?? (mode === 'chaos' ? '600' : '60') },
        },
      },
    ],
  },
}));
