import { defineConfig } from 'vitest/config';
import { TestResults } from './scripts/test-results.js';
import { tiered } from './test/tiers.ts';

const project = (name: string, include: string[], extra: object = {}, exclude: string[] = []) => ({
  // Without the module cache, a run of one test file spends most of its time transforming the source.
  test: {
    name,
    ...tiered(include, exclude),
    environment: 'node',
    expect: { poll: { timeout: 30_000 } },
    fsModuleCache: true,
    ...extra,
  },
});

/** Tests allocate many short-lived objects: with more room, the garbage collector runs less often. */
const LARGE_YOUNG_GENERATION = ['--min-semi-space-size=16', '--max-semi-space-size=64'];

const SIMULATED = { isolate: false, execArgv: LARGE_YOUNG_GENERATION, testTimeout: 600_000 };
const MUTATIONS = ['test/simulation/mutations/*.test.ts'];

// Each kind of test has its own files and time limit; see CONTRIBUTING.md.
export default defineConfig({
  test: {
    // By default Vitest leaves one core idle, which is half of a machine with two.
    maxWorkers: '100%',
    reporters: ['default', new TestResults()],
    coverage: {
      include: ['src/**/*.ts'],
      exclude: ['**/*.{test,bench,d}.ts'],
      reporter: ['text-summary', 'html', 'json-summary'],
    },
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
      // A parser that turns a small input into much memory ends the run.
      project('fuzz', ['test/fuzz/*.test.ts'], {
        execArgv: ['--max-old-space-size=256', '--expose-gc'],
        testTimeout: 3_600_000,
      }),
      project('console', ['console/test/*.test.ts'], {
        testTimeout: 240_000,
        hookTimeout: 120_000,
        server: { deps: { external: [/\/dist\/cli\//] } },
      }),
      project('tidy', ['test/tidy.test.ts'], { testTimeout: 60_000 }),
      project('sim', ['test/simulation/**/*.test.ts'], SIMULATED, MUTATIONS),
      project('mutations', MUTATIONS, SIMULATED),
      project('e2e', ['test/e2e/**/*.test.ts'], {
        testTimeout: 300_000,
        hookTimeout: 180_000,
      }),
    ],
  },
});
