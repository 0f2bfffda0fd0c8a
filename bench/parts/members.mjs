// What a query looks at of an item, read from its bytes, against parsing the item. No server.
import { FieldExtractor } from '../../dist/base/index.js';

const SIZES = [300, 1_000, 4_000, 16_000, 64_000];
const PATHS = {
  'one property': [['n']],
  'three properties': [['n'], ['kind'], ['address', 'city']],
};
/** Bytes that are read in one round, of items of at most so many texts. */
const BYTES_PER_ROUND = 10_000_000;
const TEXTS_MAX = 500;
/** The first of them warm up. */
const ROUNDS = 13;
const WARM_UP_ROUNDS = 4;
/** So many members of a `texts` item hold most of it. */
const LONG_MEMBERS = 5;

/** Medians of processor time for each item, by kind of item, size and what is looked at. */
export function measureMembers() {
  const figures = {};
  for (const kind of ['records', 'texts']) {
    for (const bytes of SIZES) {
      const texts = Array.from({ length: Math.min(TEXTS_MAX, BYTES_PER_ROUND / bytes) }, (_, n) =>
        Buffer.from(JSON.stringify(itemOf(kind, bytes, n))),
      );
      for (const [name, paths] of Object.entries(PATHS)) {
        figures[`${kind} of ${bytes} bytes, ${name}`] = compare(texts, {
          wholeUs: { expect() {}, read: (text) => JSON.parse(text.toString('utf8')) },
          scalarUs: new FieldExtractor(paths, { simd: null }),
          membersUs: new FieldExtractor(paths),
        });
      }
    }
  }
  return figures;
}

/** `records`: many short members in an array; `texts`: a few long strings. */
function itemOf(kind, bytes, n) {
  const item = { id: `item${n}`, n, kind: 'order', address: { city: 'Rostock', zip: 18_055 + n } };
  const left = bytes - JSON.stringify(item).length;
  if (kind === 'texts') {
    for (let i = 0; i < LONG_MEMBERS; i++)
      item[`text${i}`] = 'x'.repeat(Math.max(0, left / LONG_MEMBERS - 10));
  } else {
    const line = { sku: `ab${n % 10}`, count: n % 100, price: n + 0.25, isGift: n % 2 === 0 };
    item.lines = new Array(Math.max(1, Math.round(left / JSON.stringify(line).length))).fill(line);
  }
  return item;
}

/** In turns, so that other work on the machine meets both. */
function compare(texts, readers) {
  const times = Object.fromEntries(Object.keys(readers).map((name) => [name, []]));
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, reader] of Object.entries(readers)) times[name].push(timeOf(texts, reader));
  }
  const medians = Object.entries(times).map(([name, all]) => {
    const warm = all.slice(WARM_UP_ROUNDS).sort((a, b) => a - b);
    return [name, warm[warm.length >> 1]];
  });
  return Object.fromEntries(medians);
}

function timeOf(texts, reader) {
  const bytes = texts.reduce((sum, text) => sum + text.length, 0);
  const times = Math.ceil(BYTES_PER_ROUND / bytes);
  let numbers = 0;
  const before = process.cpuUsage();
  for (let i = 0; i < times; i++) {
    reader.expect(texts);
    for (const text of texts) numbers += reader.read(text).n;
  }
  const { user, system } = process.cpuUsage(before);
  if (Number.isNaN(numbers)) throw new Error('every item has the property');
  return (user + system) / times / texts.length;
}
