import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../test/simulation/environment/seeded-random.ts';
import { BlobWriter, verifyBlocks } from '../blob-blocks.ts';
import { Keyring, MissingKeyError } from './keyring.ts';
import { SealedBlobs } from './sealed-blobs.ts';

const NONE = Buffer.alloc(0);
const random = new SeededRandom(1);
const newKeyring = () => new Keyring(random, [randomBytes(32)]);

function setUp() {
  const files = new Map<string, Buffer>();
  const reads = [];
  const stored = {
    size: async (name) => files.get(name)?.length ?? 0,
    async read(name, offset, length) {
      reads.push(offset);
      return (files.get(name) ?? NONE).subarray(offset, offset + length);
    },
    write: async (name, offset, bytes) =>
      void files.set(name, Buffer.concat([(files.get(name) ?? NONE).subarray(0, offset), bytes])),
    sync: async () => undefined,
  };
  const keyring = newKeyring();
  return { files, reads, open: (keys = keyring) => new SealedBlobs(stored, keys) };
}

test('appends, cuts and reads at any offset give the bytes of a plain blob', async () => {
  const { open } = setUp();
  let [blobs, plain] = [open(), NONE];
  for (let step = 0; step < 120; step++) {
    if (step % 7 === 0) blobs = open();
    const offset = Math.max(0, plain.length - (step % 5 === 0 ? random.integer(0, 6000) : 0));
    const bytes = randomBytes(random.integer(0, step % 3 === 0 ? 9000 : 60));
    await blobs.write('a', offset, bytes);
    plain = Buffer.concat([plain.subarray(0, offset), bytes]);
    if (step % 2 === 0) expect(await blobs.size('a')).toBe(plain.length);
    const [at, length] = [random.integer(0, plain.length + 10), random.integer(0, 12_000)];
    expect((await blobs.read('a', at, length)).equals(plain.subarray(at, at + length))).toBe(true);
  }
  expect((await open().read('a', 0, 2 * plain.length)).equals(plain)).toBe(true);
});

test('an append rewrites no stored byte, and stores no readable one', async () => {
  const { files, open } = setUp();
  await open().write('a', 0, Buffer.from('secret text'));
  const before = files.get('a');
  await open().write('a', 11, Buffer.from('secret text'));
  expect(files.get('a').subarray(0, before.length)).toEqual(before);
  expect(files.get('a').includes('secret')).toBe(false);
});

test('the end of a blob needs only the last 8 KiB, and another place a few reads', async () => {
  const { files, reads, open } = setUp();
  await open().write('a', 0, Buffer.alloc(2 << 20));
  const blobs = open();
  await blobs.read('a', (await blobs.size('a')) - 4000, 4000);
  expect(Math.min(...reads)).toBeGreaterThanOrEqual(files.get('a').length - 8192);
  reads.length = 0;
  expect(await open().read('a', 1_500_000, 10)).toHaveLength(10);
  expect(reads.length).toBeLessThan(5);
});

test('altered, torn and moved bytes are damage, a copy resumes before them, and another key is none', async () => {
  const { files, open } = setUp();
  const writer = new BlobWriter(open(), 'a');
  for (let count = 0; count < 4; count++) await writer.appendBlock(randomBytes(3000));
  const intact = files.get('a');
  const flipped = [0, 7, 8, 15, 30, 5000, 8192, intact.length - 1].map((at) =>
    Buffer.from(intact).fill(intact[at] ^ 1, at, at + 1),
  );
  for (const bytes of [...flipped, intact.subarray(0, 7000)]) {
    files.set('a', bytes);
    const { intactBytes, damage } = await verifyBlocks(open(), 'a', writer.size);
    expect(damage).toBeDefined();
    const resumed = new BlobWriter(open(), 'a', intactBytes);
    await resumed.appendBlock(randomBytes(100));
    expect(await verifyBlocks(open(), 'a', resumed.size)).toEqual({ intactBytes: resumed.size });
  }
  files.set('a', intact).set('b', intact);
  expect((await verifyBlocks(open(), 'b', writer.size)).intactBytes).toBe(0);
  await expect(verifyBlocks(open(newKeyring()), 'a', writer.size)).rejects.toThrow(MissingKeyError);
});
