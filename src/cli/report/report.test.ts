import { expect, test } from 'vitest';
import { htmlOf, markdownOf } from './documents.ts';
import { baselineGate, budgetGate } from './regressions.ts';

const FIGURES = { requests: 10, requestUnits: 100, scans: 0, throttled: 0, conflicts: 0, failed: 0 };

function reportWith(figures = {}, more = {}) {
  const row = { api: 'nosql', container: 'd/c', operation: 'query', shape: 'q', ...FIGURES, ...figures };
  const totals = { ...FIGURES, losingWrites: 0, strictRefusals: 0, ...figures };
  return { costModel: 2, totals, operations: [row], hotKeys: [], strictRefusals: [], ...more };
}

const figuresOf = (gate, report) => gate(report).map(({ figure }) => figure);

test.each([
  [{ requestUnits: 100, scans: 0 }, []],
  [{ requestUnits: 99, requests: 9 }, ['requests', 'requestUnits']],
  [{ hotKeyShare: 0.5 }, ['hotKeyShare']],
  [{ operations: [{ container: 'd/c', requestUnitsEach: 10 }] }, []],
  [
    { operations: [{ operation: 'query', requestUnitsEach: 9, requests: 9 }] },
    ['requests', 'requestUnitsEach'],
  ],
  [{ operations: [{ container: 'd/misspelt', requests: 99 }] }, ['unmatchedEntries']],
])('the budget %j finds %j', (budget, figures) => {
  expect(figuresOf(budgetGate(budget), reportWith({}, { hotKeys: [{ share: 0.6 }] }))).toEqual(figures);
});

test.each([
  [[], 'must be a JSON object'],
  [{ ru: 1 }, "no field 'ru'"],
  [{ scans: '0' }, 'scans must be a number'],
  [{ operations: {} }, 'must be an array'],
  [{ operations: [{ container: 1 }] }, 'container must be a string'],
])('the budget %j is refused', (budget, message) => {
  expect(() => budgetGate(budget)).toThrow(message);
});

test.each([
  [{ requestUnits: 110 }, {}, []],
  [{ requestUnits: 111 }, {}, ['requestUnits', 'requestUnitsEach']],
  [{ requestUnits: 200, requests: 20 }, {}, ['requestUnits']],
  [{ scans: 1, conflicts: 1 }, {}, ['conflicts', 'scans']],
  [{}, { strictRefusals: [{ api: 'mongo', container: '', text: 'new', requests: 1 }] }, ['strictRefusals']],
])('against a baseline, %j and %j give %j', (figures, more, expected) => {
  const report = reportWith(figures, more);
  expect(figuresOf(baselineGate(reportWith(), 0.1), report)).toEqual(expected);
  expect(figuresOf(baselineGate(report, 0), report)).toEqual([]);
});

test.each([undefined, 3])('a baseline of the cost model %s is refused', (costModel) => {
  expect(() => baselineGate(reportWith({}, { costModel }), 0.1)).toThrow('record a new one');
});

test('a budget is no baseline', () => {
  expect(() => baselineGate({ scans: 0 }, 0)).toThrow('the output of orrery report');
});

test.each([
  ['<img src=x> *a* [b](c)', '`<img src=x> *a* [b](c)`'],
  ['a | b', '`a \\| b`'],
  ['a\\|b', '`a\\\\u007cb`'],
  ['`a`` <b>', '``` `a`` <b> ```'],
  ['a\n# b\u001b[2J\u202e', '`a\\n# b\\u001b[2J\\u202e`'],
])('%j stays text in Markdown and HTML', (code, cell) => {
  const tables = [{ title: 'T', head: ['H'], rows: [[{ code }]] }];
  expect(markdownOf(tables, []).split('\n').at(-1)).toBe(`| ${cell} |`);
  expect(htmlOf(tables, [])).toMatch(/\n<tr><td><code[^>]*>[^<>\n]+<\/code><\/td><\/tr>\n/);
});
