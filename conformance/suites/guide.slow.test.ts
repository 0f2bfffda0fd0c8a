/** Runs the examples of each page of the guide, and compares what they print. `-u` writes that into the page. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';
import { followPage, isShown, ROOT } from '../harness/guide-reader.ts';

const { test } = oneMachine('each page starts its own server');

/** The pages that this suite cannot run, each with the reason. */
const NOT_RUN = {
  'start/emulator': 'it needs Docker, and test/e2e/emulator.slow.test.ts starts its command',
  'operating/cluster': 'cluster/documented.test.ts follows it, on machines with etcd and PostgreSQL',
  'operating/cluster-failures': 'it needs those machines too, and cluster/faults.test.ts causes its failures',
  'operating/object-storage': 'it needs PostgreSQL and a store, as cluster/objects.test.ts has them',
  'operating/kubernetes': 'it needs Kubernetes',
};

const PAGES = globSync('{start,apis,concepts,operating}/*.md', { cwd: join(ROOT, 'docs') })
  .map((path) => path.slice(0, -'.md'.length))
  .sort();
const SKIPPED = Object.keys(NOT_RUN);

test.each(PAGES.filter((page) => !SKIPPED.includes(page)))('%s prints what it shows', async (page) => {
  const path = join(ROOT, 'docs', `${page}.md`);
  const { text, outputs } = await followPage(path);
  expect(outputs, 'examples with their output').toBeGreaterThan(0);
  await expect(text).toMatchFileSnapshot(path);
});

test('each page that is left out exists', () => {
  expect(PAGES).toEqual(expect.arrayContaining(SKIPPED));
});

test.each([
  ['a (1)\nb\n', 'a (1)\nb\n', true],
  ['a\nb\n', 'b\n', false],
  ['a\nb\n', 'a\n', false],
  ['took 12 ms\n', 'took … ms\n', true],
  ['took\n12 ms\n', 'took… ms\n', false],
  ['a\nb\nc\nd\n', 'a\n…\nd\n', true],
  ['', 'a\n', false],
])('the output %j is shown by %j: %s', (printed, shown, expected) => {
  expect(isShown(printed, shown)).toBe(expected);
});
