import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { TestResults } from '../scripts/test-results.js';
import { slowTierOnly, tiered } from '../test/tiers.ts';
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

const ROOT = new URL('.', import.meta.url);
const suites = (...names: string[]) => names.map((name) => `suites/${name}?(.slow).test.ts`);

/** Suites that could depend on whether regions share a process. They run both ways, each with one SDK. */
const BOTH_WAYS = suites('regions', 'durability', 'consistency', 'ranges', 'changing-regions');

/** The suites that have cases for each SDK version. */
const VERSIONED = readdirSync(new URL('suites', ROOT), { recursive: true })
  .map((name) => `suites/${name}`.replaceAll('\\', '/'))
  .filter(
    (path) => path.endsWith('.test.ts') && readFileSync(new URL(path, ROOT), 'utf8').includes('.each(SDKS)'),
  );

const CHAOS = ['chaos/**/*.test.ts'];
const globalSetup = 'harness/server-pool.ts';

const project = (name: string, files: ReturnType<typeof tiered>, extra: object) => ({
  test: { ...common, name, ...files, ...extra },
});

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => {
      const place = LONG.indexOf(basename(moduleId).split('.')[0]);
      return place < 0 ? LONG.length : place;
    };
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

// Files wait for processes, disks and clocks more than they work: three at a time keep two cores busy.
export default defineConfig(({ mode }) => ({
  test: {
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
    reporters: ['default', new TestResults()],
    projects: [
      project('conformance', tiered(['suites/**/*.test.ts'], BOTH_WAYS), {
        globalSetup,
        env: { TEST_SDK: 'newest' },
      }),
      project('older-sdk', slowTierOnly(VERSIONED, BOTH_WAYS), {
        globalSetup,
        env: { TEST_SDK: 'oldest' },
      }),
      project('one-process', slowTierOnly(BOTH_WAYS), {
        env: { TEST_SDK: 'oldest', ORRERY_ISOLATION: 'none' },
      }),
      project('processes', tiered(BOTH_WAYS), {
        env: { TEST_SDK: 'newest', ORRERY_ISOLATION: 'process' },
      }),
      // The slow tier plays each fault once at each level; `.ci/full long-chaos` goes on for ten minutes.
      project('chaos', slowTierOnly(CHAOS), {
        pool: NAMESPACE_POOL,
        env: { CHAOS_SECONDS: process.env.CHAOS_SECONDS ?? (mode === 'chaos' ? '600' : '60') },
      }),
    ],
  },
}));
