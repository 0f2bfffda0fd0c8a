// What `--against` measures. A workload is a kind of server, and the rows that run on it in turn.
import assert from 'node:assert/strict';
import { seededRandom, variedText } from '../lib/requests.mjs';

/** A small query finds the four items of a group. */
const GROUPS = 500;
const BULK_SIZE = 100;
const NO_CHECKPOINTS = ['--checkpoint-bytes', String(2 ** 39)];

/**
 * @typedef {object} Row
 * @property {string} [name] absent if the row only loads data
 * @property {(side: import('./pair.mjs').Side, n: number) => Promise<unknown>} call sends the row's request number `n`
 * @property {number} warmUp calls that let V8 compile the path
 * @property {number} [count] calls that are measured
 * @property {number} [wave] calls that are in flight together
 * @property {number} [operations] in one call
 * @property {boolean} [isWrite] whether the calls leave work to the background
 * @property {boolean} [hasCheckpoint] whether the measured calls make the server's first checkpoint due
 * @typedef {{ regions: number, items: number, flags: string[], rows: Row[] }} Workload
 */

/** A prime stride visits every item once before it repeats one, so no two calls of a wave contend. */
const itemOf = ({ items }, n) => (n * 7_919) % items;
const changed = (item, n) => variedText(item, GROUPS).replace('customer', `buyer ${n}`);

const create = ({ sql }, n) => sql.send(sql.writeRequest(n, variedText(n, GROUPS), false));
const read = ({ sql, items }, n) => sql.send(sql.readRequest(Math.floor(seededRandom(n)() * items)));
const query = ({ sql }, n) => sql.send(sql.queryRequest('SELECT * FROM c WHERE c["group"] = @p', n % GROUPS));
/** No index answers a comparison of two paths. */
const scan = ({ sql }, n) =>
  sql.send(sql.queryRequest('SELECT c.id FROM c WHERE c["group"] + LENGTH(c.name) = c.batch + @p', n));

function upsert(side, n) {
  const item = itemOf(side, n);
  return side.sql.send(side.sql.writeRequest(item, changed(item, n), true));
}

const bulkOf = (n, make) => Array.from({ length: BULK_SIZE }, (_, at) => make(n * BULK_SIZE + at));

const insertMany = ({ collection }, n) =>
  collection.insertMany(bulkOf(n, (_id) => ({ _id, ...JSON.parse(variedText(_id, GROUPS)) })));

async function bulkUpdate(side, n) {
  const update = (at) => ({ updateOne: { filter: { _id: itemOf(side, at) }, update: { $set: { at } } } });
  const { modifiedCount } = await side.collection.bulkWrite(bulkOf(n, update), { ordered: false });
  assert.equal(modifiedCount, BULK_SIZE);
}

async function replace(side, n) {
  const _id = itemOf(side, n);
  const { modifiedCount } = await side.collection.replaceOne({ _id }, JSON.parse(changed(_id, n)));
  assert.equal(modifiedCount, 1);
}

/** These include the first compactions of the store and the index, whose code V8 compiles once. */
const WARM_WRITES = 19_200;
/**
 * V8 collects the whole heap after about this many upserts, for their buffers. In a shorter row, one build
 * may pay for such a collection and the other not, which shifts the ratio by 3 %.
 */
const UPSERTS_PER_COLLECTION = 57_600;
const CACHED_ITEMS = 2_000;
/** With their system properties, more than the 48 MB that the store of release 0.2.0 buffers in memory. */
const UNCACHED_ITEMS = 42_000;
const LOAD = [
  { call: insertMany, warmUp: CACHED_ITEMS / BULK_SIZE, wave: 1 },
  { call: create, warmUp: CACHED_ITEMS, isWrite: true },
];

/** @type {Workload[]} */
export const WORKLOADS = [
  {
    regions: 1,
    items: CACHED_ITEMS,
    flags: NO_CHECKPOINTS,
    rows: [
      ...LOAD,
      { name: 'cached read', call: read, warmUp: 6_400, count: 19_200 },
      { name: 'small query', call: query, warmUp: 25_600, count: 19_200 },
      { name: 'scan of 2,000 items', call: scan, warmUp: 400, count: 240, wave: 1 },
      {
        name: 'upsert, one region',
        call: upsert,
        warmUp: WARM_WRITES,
        count: UPSERTS_PER_COLLECTION,
        isWrite: true,
      },
      {
        name: 'MongoDB bulk update',
        call: bulkUpdate,
        warmUp: 40,
        count: 100,
        wave: 1,
        operations: BULK_SIZE,
        isWrite: true,
      },
    ],
  },
  {
    regions: 3,
    items: CACHED_ITEMS,
    flags: NO_CHECKPOINTS,
    rows: [
      ...LOAD,
      { name: 'upsert, three regions', call: upsert, warmUp: WARM_WRITES, count: 6_400, isWrite: true },
      {
        name: 'MongoDB replace, three regions',
        call: replace,
        warmUp: WARM_WRITES,
        count: 12_800,
        isWrite: true,
      },
    ],
  },
  {
    regions: 1,
    items: UNCACHED_ITEMS,
    // The log reaches this size about halfway through the measured upserts, which overwrite each item once.
    flags: ['--cache-size', '1MB', '--checkpoint-bytes', '83000000'],
    rows: [
      { call: create, warmUp: UNCACHED_ITEMS, isWrite: true },
      { name: 'uncached read', call: read, warmUp: 6_400, count: 12_800 },
      {
        name: 'uncached upsert, with a checkpoint',
        call: upsert,
        warmUp: 3_200,
        count: UNCACHED_ITEMS,
        isWrite: true,
        hasCheckpoint: true,
      },
    ],
  },
];
