import { expect, test } from 'vitest';
import { VersionVector } from '../../../src/causality/index.ts';
import { WriteLedger } from './write-ledger.ts';

/** Each claim is a write of another region, 10 ms after the one before it. `saw` is the first write. */
async function verdicts(claims, visible: number[]) {
  const ledger = new WriteLedger();
  for (const [at, { saw, reported, isRefused, ...claim }] of claims.entries()) {
    const entry = {
      key: 'x',
      dot: { origin: at + 1, n: 1 },
      context: new VersionVector(saw ? [[1, 1]] : []),
    };
    await ledger.record({ feature: 'f', item: 'x', atMs: 10 * at, entry, ...claim }, async () => !isRefused);
    if (reported) ledger.noteLoss({ ...entry, ...reported });
  }
  const marks = visible.map((at) => ledger.writesOf('f')[at].mark);
  return ledger.judge('f', marks).map((line) => line.split(':')[0]);
}

const losesTo = ['delete'];

test.each([
  ['a missing write', [{}], [], ['lost']],
  ['a reported loss', [{ losesTo, reported: { cause: 'delete' } }], [], []],
  ['a report of another cause', [{ losesTo, reported: { cause: 'fullWrite' } }], [], ['lost']],
  [
    'a report of another dot',
    [{ losesTo, reported: { cause: 'delete', dot: { origin: 1, n: 2 } } }],
    [],
    ['lost'],
  ],
  ['a later value', [{ slot: 'a' }, { slot: 'a' }], [1], []],
  ['an earlier value', [{ slot: 'a' }, { slot: 'a' }], [0], ['lost']],
  ['a replace that saw the write', [{}, { isWhole: true, saw: true }], [1], []],
  ['a concurrent replace', [{}, { isWhole: true }], [1], ['lost']],
  ['a write that outlives its replace', [{}, { isWhole: true, saw: true }], [0, 1], ['revived']],
  ['a removed mark', [{}, { removes: 'mark0x', unmarked: 'put' }], [0], ['removal undone']],
  ['a repeat', [{}], [0, 0], ['applied twice']],
  ['half a transaction', [{ copies: 2 }], [0], ['applied in part']],
  ['a refused write in the log', [{ isRefused: true }], [], ['refused, but logged']],
  ['a refused write in the rows', [{ isRefused: true, entry: undefined }], [0], ['invented']],
])('judges %s', async (_name, claims, visible, expected) => {
  expect(await verdicts(claims, visible)).toEqual(expected);
});

test('an unanswered removal excuses only its own row, and a refused one none', async () => {
  const ledger = new WriteLedger({ isPassedOn: true });
  const record = (claim, send) => ledger.record({ feature: 'f', atMs: 0, ...claim }, send);
  for (let row = 0; row < 3; row++) await record({}, async () => true);
  const unanswered = record({ removes: 'mark0x', unmarked: 'put' }, () =>
    Promise.reject(new Error('timeout')),
  );
  await expect(unanswered).rejects.toThrow('timeout');
  await record({ removes: 'mark1x', unmarked: 'put' }, async () => false);
  expect(ledger.judge('f', [])).toEqual(
    [/^lost: .*mark1x/, /^lost: .*mark2x/].map((line) => expect.stringMatching(line)),
  );
});
