// CPU microseconds of the store's reads: `node bench/store-reads.mjs [BUILT-CHECKOUT...]`.
// The checkouts take turns on one store of 200,000 records of 600 bytes. Prints the median of five rounds.
import { randomBytes, randomInt } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const RECORDS = 200_000;
const load = (checkout) => import(pathToFileURL(join(checkout, 'dist/store/index.js')));
const checkouts = [join(import.meta.dirname, '..'), ...process.argv.slice(2)];
const directory = await mkdtemp(join(tmpdir(), 'orrery-store-reads-'));

/** Keys of whole numbers are stored. */
function key(n) {
  const bytes = Buffer.alloc(13);
  bytes.writeUInt32BE(2 * n, 9);
  return bytes;
}

async function scan(snapshot, first, count) {
  const cursor = snapshot.scan({ from: key(first), to: key(first + count) });
  for (let left = count; left > 0; left -= 256) await cursor.next(256);
  await cursor.close();
}

const anyKey = () => key(randomInt(RECORDS));
/** Name, calls in a round, and the call. */
const READS = [
  ['get, random key', 10_000, (view) => view.get(anyKey())],
  ['get, recently read block', 10_000, (view) => view.get(key(randomInt(2000)))],
  ['get, absent key', 10_000, (view) => view.get(key(randomInt(RECORDS) + 0.5))],
  ['getMany, 100 keys', 60, (view) => view.getMany(Array.from({ length: 100 }, anyKey))],
  ['scan, 10 records', 600, (view) => scan(view, randomInt(RECORDS - 10), 10)],
  ['scan, 1,000 records', 40, (view) => scan(view, randomInt(RECORDS - 1000), 1000)],
];

const filled = await (await load(checkouts[0])).openLevelStore({ directory });
const value = () => Buffer.from(randomBytes(200).toString('base64').padEnd(600, '{"name":1}'));
for (let first = 0; first < RECORDS; first += 1000)
  await filled.write(Array.from({ length: 1000 }, (_, n) => ({ key: key(first + n), value: value() })));
await filled.files.compact(key(0), key(RECORDS));
await filled.close();

const samples = READS.map(() => checkouts.map(() => []));
for (let round = 0; round < 5; round++) {
  for (const [column, checkout] of checkouts.entries()) {
    const store = await (await load(checkout)).openLevelStore({ directory });
    const snapshot = store.snapshot();
    await scan(snapshot, 0, RECORDS);
    for (const [row, [, calls, read]] of READS.entries()) {
      // The store trusts a verified block for a second, from which no row must profit.
      await new Promise((resolve) => setTimeout(resolve, 1000));
      const before = process.cpuUsage();
      for (let call = 0; call < calls; call++) await read(snapshot);
      const { user, system } = process.cpuUsage(before);
      samples[row][column].push((user + system) / calls);
    }
    await snapshot.close();
    await store.close();
  }
}
await rm(directory, { recursive: true });
for (const [row, [name]] of READS.entries()) {
  const medians = samples[row].map((rounds) =>
    rounds
      .sort((a, b) => a - b)[2]
      .toFixed(1)
      .padStart(10),
  );
  process.stdout.write(`${name.padEnd(26)}${medians.join('')}\n`);
}
