import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { spelledObject } from '../../../../test/kit/json-spellings.ts';
import { operatorUpdate, START_DOCUMENT } from '../../../../test/kit/mongo-updates.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { withSystemProperties } from '../../../resource/index.ts';
import {
  double,
  encodeDocument,
  fromItemText,
  MongoError,
  parseExtendedJson,
  toItemBytes,
  toItemText,
} from '../bson/index.ts';
import { topFieldsOf } from '../query/row-matcher.ts';
import { compileUpdate, decodeForUpdate, PartialDocument, type Updater } from './index.ts';

const parse = (json) => parseExtendedJson(JSON.stringify(json));
const SYSTEM = {
  rid: 'A'.repeat(24),
  self: `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${'A'.repeat(24)}/`,
  etag: `"${'0'.repeat(36)}"`,
  ts: 1,
};
const TYPED = parse({
  all: [
    ...[0, -1, 2 ** 31 - 1, 0.1, 1e-7, 1e300, true, false, null, '', 'a\n"\\', '\u0001é😀', [], {}],
    ...['0', '-0.0', '3000000000', 'NaN', '9007199254740992'].map(($numberDouble) => ({ $numberDouble })),
    ...['1', '3000000000', '9007199254740991', '9007199254740993'].map(($numberLong) => ({ $numberLong })),
    ...['2024-02-29T00:00:00Z', '2030-01-01T23:59:59.999Z', { $numberLong: '-99999999999999' }].map(
      ($date) => ({ $date }),
    ),
    { $oid: '0123456789abcdef01234567' },
    { $numberDecimal: '1.50' },
    { $binary: { base64: 'AQID', subType: '04' } },
    { $timestamp: { t: 1, i: 2 } },
    { $regularExpression: { pattern: 'a', options: 'i' } },
    { $minKey: 1 },
  ],
}).get('all');
const name = fc.constantFrom(...'a b é 7 07 id ttl _ts ~ ~a a~ a@bson __proto__'.split(' '), '', 'a"');
const { fields } = fc.letrec((tie) => ({
  fields: fc.array(fc.tuple(name, tie('value')), { maxLength: 5 }).map((entries) => new Map(entries)),
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(...TYPED),
    fc.noBias(fc.integer()).map((whole) => double(whole / 7_777)),
    fc.array(tie('value'), { maxLength: 3 }),
    tie('fields'),
  ),
}));
const start = [...parse(START_DOCUMENT)];
/** The text of a document that this API has written. */
const ownText = fc
  .tuple(fields, fc.integer({ min: 1, max: start.length }))
  .map(([more, at]) => toItemText(new Map([...start.slice(0, at), ...more, ...start.slice(at)])));

/** What a NoSQL client or a merge by path may make of a text. */
const RESPELLINGS = [
  [/[,:[{]/g, '$& '],
  [/[\]}]/g, ' $&'],
  [/(?<=[:,[])-?\d+(?=[,\]}])/g, ...['$&.0', '$&e0', '-0', '3000000000', '0.5', '"text"', '[$&]']],
  [/\.\d+(?=[,\]}])/g, '$&0', '$&1', '$&49'],
  [/,"[^"]*@bson":("[^"]*"|\[[^[\]]*\])/g, '', '$&$&', ',"z":1$&'],
  [
    /"(oid|date|double|long|decimal:1.50)"/g,
    ...['"oid"', '"date"', '"double"', '"long"', 'null', '[]', '["long"]'],
  ],
  [/null(?=[,\]])/g, '"double"', 'null,null'],
  [
    /(?<=[,{])"\w+":/g,
    ...[
      '"a":1,$&',
      '"5":1,$&',
      '"ttl":5,$&',
      '"~b":1,$&',
      '"__proto__":1,$&',
      '$&1,$&',
      '"c@bson":"long",$&',
    ],
  ],
  [/(?<=")[aé](?=")/g, '\\u0061', '\\/', '\\u000a', '\\ud800'],
  [/-01-01T|-02-29T|\.999Z|abcdef/g, '-02-30T', 'Z', 'ABCDEF'],
  [/,"_id":1/g, '', ',"z":1$&'],
];
const respelling = fc
  .tuple(fc.constantFrom(...RESPELLINGS), fc.nat(), fc.nat())
  .map(([[pattern, ...choices], place, choice]) => (text: string) => {
    const matches = [...text.matchAll(pattern)];
    const { 0: found, index } = matches[place % matches.length] ?? { 0: '', index: -1 };
    const replaced = choices[choice % choices.length].replaceAll('$&', () => found);
    return index < 0 ? text : text.slice(0, index) + replaced + text.slice(index + found.length);
  });
const isItem = (text: string) => {
  try {
    return typeof JSON.parse(text).id === 'string';
  } catch {
    return false;
  }
};
const foreignText = fc
  .oneof(
    {
      weight: 9,
      arbitrary: fc.tuple(ownText, fc.noBias(respelling)).map(([text, respell]) => respell(text)),
    },
    { weight: 1, arbitrary: spelledObject.map((text) => `{"id":"x","_id":"x","n":1,"kept":${text}}`) },
  )
  .filter(isItem);

const update = fc.oneof(
  { weight: 6, arbitrary: operatorUpdate },
  {
    weight: 1,
    arbitrary: fc
      .constantFrom('a', '7', 'id', '~a', 'a@bson')
      .map((field) => ({ update: { $inc: { [field]: 1 } } })),
  },
  { weight: 1, arbitrary: fc.constantFrom({ update: { n: 1 } }, { update: START_DOCUMENT }) },
);

/** All that a write logs and returns. */
function outcomeOf(updater, before, spell = String) {
  try {
    const { doc: after, isModified, edits, program } = updater.apply(before);
    const isPartial = before instanceof PartialDocument;
    const item = isPartial ? before.itemOf(after) : toItemBytes(after);
    const sent = [before, after].map((one) => (isPartial ? before.sent(one) : one));
    const whole = isPartial ? before.whole(after) : after;
    const reply = encodeDocument(new Map([['all', [...sent, whole]]])).toString('hex');
    return { item: spell(item.toString()), isModified, edits, program: program?.(), reply };
  } catch (error) {
    if (!(error instanceof MongoError)) throw error;
    return error.message;
  }
}

/** Compares the two ways, and returns whether the item was spliced. */
function compare(text: string, { update: given, arrayFilters = [] }, isComplete: boolean): boolean {
  let updater: Updater;
  try {
    const options = { arrayFilters: parse({ arrayFilters }).get('arrayFilters') };
    updater = compileUpdate(parse(given), { nowMs: 0, random: () => 0 }, options);
  } catch {
    fc.pre(false);
  }
  const item = isComplete ? withSystemProperties(Buffer.from(text), SYSTEM) : Buffer.from(text);
  const decoded = decodeForUpdate(item, topFieldsOf(updater.paths), true);
  const plain = outcomeOf(updater, fromItemText(item.toString()));
  expect(outcomeOf(updater, decoded)).toEqual(plain);
  if (updater.kind === 'operators') {
    // Without the check of the copied bytes, only the spelling of the item may differ.
    const unchecked = decodeForUpdate(item, topFieldsOf(updater.paths), false);
    expect(outcomeOf(updater, unchecked, (one) => toItemText(fromItemText(one)))).toEqual(plain);
  }
  return decoded instanceof PartialDocument;
}

test('a document of this API is spliced, to the bytes of a whole encoding', async () => {
  await fc.assert(fc.property(ownText, update, fc.boolean(), compare), { numRuns: runs(3_000) });
});

test('an item of another writer gets the bytes of a whole encoding too', async () => {
  const ways = new Set();
  const property = fc.property(foreignText, update, fc.boolean(), (...all) => void ways.add(compare(...all)));
  await fc.assert(property, { numRuns: runs(12_000) });
  expect(ways.size).toBe(2);
});

test('a replacement by the same document changes nothing, whatever the spelling of its item', () => {
  const text = toItemText(parse(START_DOCUMENT));
  expect(compare(text, { update: START_DOCUMENT }, true)).toBe(true);
  expect(compare(text.replace('"x":1', '"x":1.0'), { update: START_DOCUMENT }, true)).toBe(false);
});
