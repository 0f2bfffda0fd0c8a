import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { finish } from '../base/index.ts';
import { compileIndexingPolicy } from './indexer.ts';
import { PostingGatherer } from './postings/posting-gatherer.ts';
import { TermList } from './term-list.ts';

const paths = (...list) => list.map((path) => ({ path }));
const INDEXERS = [
  { includedPaths: paths('/*'), excludedPaths: paths('/b/b/*'), fullTextIndexes: paths('/a') },
  {
    includedPaths: paths('/a/[]/b/?', '/b/*'),
    excludedPaths: paths('/*'),
    compositeIndexes: [paths('/a', '/b')],
  },
].map((policy) =>
  compileIndexingPolicy({ indexingMode: 'consistent', ...policy }, {}, [{ parts: [{ path: ['c'] }] }]),
);

/** JSON with duplicate names, and with enough spaces that steps end at any depth. */
const { object } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom('1', '2', 'null', '"red fox red"', '"fox ]"'),
    fc.array(tie('value'), { maxLength: 6 }).map((all) => `[ ${all.join(`${' '.repeat(1_500)}, `)} ]`),
    tie('object'),
  ),
  object: fc
    .array(fc.tuple(fc.constantFrom('"a"', '"b"', '"c"', '"d"', '"e"'), tie('value')), { maxLength: 3 })
    .map((members) => `{${members.map((pair) => pair.join(':'))}}`),
}));

async function blocksOf(gather) {
  const [postings, blocks] = [new PostingGatherer(), []];
  gather(postings);
  if (!postings.isEmpty)
    await postings.build(
      (_, block) => blocks.push(block.toString('hex')),
      async () => {},
    );
  return blocks;
}

test('steps give the same terms and postings as one pass', async () =>
  await fc.assert(
    fc.property(
      fc.constantFrom(...INDEXERS),
      object,
      fc.option(object, { freq: 2 }),
      async (indexer, first, second) => {
        const [old, now] = [first, second ?? first.replace(/1|"fox ]"/, '"hen"')].map((text) =>
          Buffer.from(text),
        );
        expect(finish(indexer.termSteps(old)).texts().sort()).toEqual(indexer.termsOf(old).texts().sort());
        const touched = [old, now].map(indexer.touchedTermSteps(old, now)).map(finish);
        expect(await blocksOf((postings) => finish(postings.replaceSteps(7, ...touched)))).toEqual(
          await blocksOf((postings) =>
            postings.replaceAll(indexer.termsOf(old), () => indexer.termsOf(now), 7),
          ),
        );
      },
    ),
    { numRuns: runs(8_000) },
  ));

const NUMBERS = [...Array(20_000).keys()];

test.each([
  ['numbers', { a: NUMBERS }],
  ['nested arrays', { a: [{ b: [NUMBERS] }, NUMBERS] }],
  ['objects', { a: NUMBERS.map((b) => ({ b })) }],
  ['words', { a: NUMBERS.join(' w') }],
])('a step makes few terms of many %s, and other items may be indexed between two', (_, item) => {
  const [indexer, text] = [INDEXERS[0], Buffer.from(JSON.stringify(item))];
  const expected = indexer.termsOf(text).texts().sort();
  const end = vi.spyOn(TermList.prototype, 'end');
  onTestFinished(() => end.mockRestore());
  const steps = indexer.termSteps(text);
  let step = { done: false };
  while (!step.done) {
    indexer.termsOf(Buffer.from('{"a":[{"b":1}]}'));
    end.mockClear();
    step = steps.next();
    expect(end.mock.calls.length).toBeLessThan(2_000);
  }
  expect(step.value.texts().sort()).toEqual(expected);
});
