import { expect, test } from 'vitest';
import { costReportOf } from './combine.ts';
import { CostLedger, SHAPES_MAX } from './cost-ledger.ts';

const REQUEST = { api: 'sql', database: 'd', container: 'c', operation: 'query', shape: 'q', charge: 2 };

function note(ledger, fields = {}, facts = {}, missing = () => []) {
  const describe = (isAdvised) => ({
    ...REQUEST,
    itemsRead: 1,
    itemsReturned: 1,
    ...fields,
    suggestedIndexes: isAdvised ? missing() : [],
  });
  ledger.note(describe, { keys: [], revision: 1, ...facts });
}

const reportOf = (...ledgers) =>
  costReportOf(
    ledgers.map((ledger) => ledger.take('read')),
    [],
    [],
  );

test('a shape is planned once for each revision of the account', () => {
  const ledger = new CostLedger();
  let plans = 0;
  for (const revision of [1, 1, 1, 2, 2])
    note(ledger, {}, { revision }, () => (++plans === 1 ? ['index'] : []));
  expect(plans).toBe(2);
  expect(reportOf(ledger).operations).toMatchObject([
    { requests: 5, requestUnits: 10, scans: 3, indexes: ['index'] },
  ]);
});

test('a request that has used an index is a scan only if it reads much in vain', () => {
  const ledger = new CostLedger();
  for (const itemsRead of [1, 50, 2])
    note(ledger, { itemsRead }, { isIndexed: () => true }, () => ['composite']);
  expect(reportOf(ledger).totals.scans).toBe(1);
});

test('the totals stay right beyond the limit on shapes, and the report says so', () => {
  const ledger = new CostLedger();
  for (let n = 0; n < SHAPES_MAX + 10; n++) note(ledger, { shape: `q${n}` });
  const { totals, operations, warnings } = reportOf(ledger);
  expect([totals.requests, operations.length, warnings.length]).toEqual([SHAPES_MAX + 10, SHAPES_MAX + 1, 1]);
});

test('a hot key is found among many cold ones, and across processes', () => {
  const ledgers = [new CostLedger(), new CostLedger()];
  for (let n = 0; n < 20_000; n++) note(ledgers[n % 2], {}, { keys: [[n % 100 < 2 ? 'hot' : n]] });
  expect(reportOf(...ledgers).hotKeys).toEqual([
    { api: 'nosql', container: 'd/c', partitionKey: '"hot"', requests: 400, requestUnits: 800, share: 0.02 },
  ]);
});

test('keys of different types stay apart, and a reset forgets them', () => {
  const ledger = new CostLedger();
  const long = 'k'.repeat(300);
  for (const _ of [1, 2])
    note(ledger, {}, { keys: [[1], ['1'], ['a', 1], ['["a",1]'], [undefined], [long]] });
  expect(
    ledger
      .take('reset')
      .keys.map(({ partitionKey, requests }) => `${requests} ${partitionKey}`)
      .sort(),
  ).toEqual(['2 "1"', '2 "[\\"a\\",1]"', `2 "${long.slice(0, 254)}…`, '2 1', '2 ["a",1]', '2 null']);
  expect(ledger.take('read')).toMatchObject({ operations: [], keys: [] });
});
