// The items of bench/large.mjs, and the requests that write, read and check them.
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection } from '../lib/connection.mjs';
import { idOf, PROSE, QUERY_HEADERS, seededRandom } from '../lib/requests.mjs';
import { call, callWhole, requestBytes } from '../lib/wire.mjs';

export const ITEM_BYTES = 16_000;
export const CUSTOMERS = 5_000;
/** Queries filter by the order's own fields, so its lines are not indexed. */
export const INDEXING = {
  indexingPolicy: { includedPaths: [{ path: '/*' }], excludedPaths: [{ path: '/lines/*' }] },
};

const LINK = 'dbs/bench/colls/orders';
const DOCUMENTS = { method: 'POST', target: `/${LINK}/docs`, type: 'docs', link: LINK };
const LINE = { bytes: 400, count: 39 };
const CONNECTIONS = 32;
const SAMPLED = 500;
/** A client repeats these, as the official ones do. */
const TRANSIENT = [408, 429, 449, 503];
const RETRY = { ms: 250, max: 400 };

/** Fills the last string of `value` with words, so that its JSON has `bytes` bytes. */
function filled(value, bytes, random) {
  const text = JSON.stringify(value);
  const start = Math.floor(random() * (PROSE.length - bytes));
  return `${text.slice(0, -2)}${PROSE.slice(start, start + bytes - text.length)}"}`;
}

const LINES = Array.from({ length: 20_000 }, (_, number) => {
  const random = seededRandom(number);
  const below = (limit) => Math.floor(random() * limit);
  const line = { sku: `sku-${below(1e9)}`, quantity: 1 + below(20), price: below(1e5) / 100 };
  const box = { width: below(200), height: below(200), isFragile: random() < 0.2 };
  return filled({ ...line, box, note: '' }, LINE.bytes, random);
});

const keyOf = (number) => `customer-${number % CUSTOMERS}`;
const keyHeader = (number) => ({ 'x-ms-documentdb-partitionkey': `["${keyOf(number)}"]` });

/** An order of ITEM_BYTES that only its number decides. */
export function orderText(number) {
  const random = seededRandom(number);
  const order = {
    id: idOf(number),
    pk: keyOf(number),
    number,
    status: ['open', 'paid', 'sent', 'closed'][number % 4],
    total: Math.floor(random() * 1e6) / 100,
    address: { city: `city ${number % 997}`, zip: `${10_000 + (number % 89_989)}` },
    note: '',
  };
  const lines = Array.from({ length: LINE.count }, () => LINES[Math.floor(random() * LINES.length)]);
  const end = `,"lines":[${lines.join(',')}]}`;
  return filled(order, ITEM_BYTES - end.length + 1, random).slice(0, -1) + end;
}

function readOf(number) {
  const link = `${LINK}/docs/${idOf(number)}`;
  return { method: 'GET', target: `/${link}`, type: 'docs', link, headers: keyHeader(number) };
}

/** Sends `count` requests over connections to all `ports`. Gives the number of repeated ones by status. */
async function sendAll(ports, count, requestAt, isDone) {
  const repeats = {};
  let next = 0;
  const work = async (_, index) => {
    let answer;
    const connection = new Connection(
      ports[index % ports.length],
      (status) => answer.resolve(status),
      (error) => answer.reject(error),
    );
    const send = (bytes) =>
      new Promise((resolve, reject) => {
        answer = { resolve, reject };
        connection.send(bytes);
      });
    try {
      while (next < count) {
        const bytes = requestBytes(requestAt(next++));
        for (let attempt = 0; ; attempt++) {
          const status = await send(bytes);
          if (isDone(status)) break;
          if (!TRANSIENT.includes(status) || attempt === RETRY.max) throw new Error(connection.head);
          repeats[status] = (repeats[status] ?? 0) + 1;
          await sleep(RETRY.ms);
        }
      }
    } finally {
      next = count;
      connection.close();
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, work));
  return repeats;
}

/** An item that exists already comes from a repeated request, or from an interrupted run. */
export function createOrders(ports, from, to) {
  const requestAt = (index) => ({
    ...DOCUMENTS,
    headers: { 'content-type': 'application/json', prefer: 'return=minimal', ...keyHeader(from + index) },
    body: orderText(from + index),
  });
  return sendAll(ports, to - from, requestAt, (status) => status === 201 || status === 409);
}

export function readRandomOrders(ports, orders, count) {
  const requestAt = () => readOf(Math.floor(Math.random() * orders));
  return sendAll(ports, count, requestAt, (status) => status === 200);
}

/** Asks all ranges at once, as a client does. Gives their results, which must be numbers, in ascending order. */
export async function query(port, text) {
  const listing = { method: 'GET', target: `/${LINK}/pkranges`, type: 'pkranges', link: LINK };
  const results = [];
  const ask = async ({ id }, more = {}) => {
    const range = { 'x-ms-documentdb-partitionkeyrangeid': id, 'x-ms-max-item-count': '1000' };
    const headers = { ...QUERY_HEADERS, ...range, ...more };
    const page = await callWhole(port, { ...DOCUMENTS, headers, body: { query: text } });
    results.push(...page.body.Documents);
    const continuation = page.headers['x-ms-continuation'];
    if (continuation) await ask({ id }, { 'x-ms-continuation': continuation });
  };
  await Promise.all((await call(port, listing)).PartitionKeyRanges.map((range) => ask(range)));
  return results.sort((a, b) => a - b);
}

export const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** Throws unless the server has `orders` items, and a sample of them has the checksum of what was sent. */
export async function verifyOrders(port, orders) {
  const count = sum(await query(port, 'SELECT VALUE COUNT(1) FROM c'));
  if (count !== orders) throw new Error(`the server has ${count} items, and not ${orders}`);
  const [sent, read] = [createHash('sha256'), createHash('sha256')];
  for (let index = 0; index < SAMPLED; index++) {
    const number = Math.floor(((index + Math.random()) * orders) / SAMPLED);
    const fields = Object.entries(await call(port, readOf(number)));
    read.update(JSON.stringify(Object.fromEntries(fields.filter(([name]) => !name.startsWith('_')))));
    sent.update(orderText(number));
  }
  if (!sent.digest().equals(read.digest())) throw new Error('the sampled items differ from those sent');
}
