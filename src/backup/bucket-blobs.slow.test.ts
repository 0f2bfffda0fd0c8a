import { expect, onTestFinished, test } from 'vitest';
import { S3Mock } from '../../test/kit/s3-mock.ts';
import { BlobDamagedError, openObjectStore } from '../log/index.ts';
import { createNodeRuntime } from '../runtime/index.ts';
import { BackupError } from './backup-catalog.ts';
import { mergeCount, sizeOf } from './backup-manifest.ts';
import { BucketBlobs } from './bucket-blobs.ts';

const runtime = { ...createNodeRuntime(), after: (_delayMs, task) => setImmediate(task) };

async function open() {
  const mock = await S3Mock.start();
  const store = await openObjectStore(runtime, mock.location('p'));
  onTestFinished(() => store.close());
  const [write, read] = [() => BucketBlobs.write(runtime, store), () => BucketBlobs.read(runtime, store)];
  return { mock, store, write, read };
}

/** As a pass does: appends after the bytes that the catalog counts, and then counts the new ones. */
async function pass(blobs: BucketBlobs, text: string) {
  const size = Number(await blobs.read('catalog', 0, 20));
  await blobs.write('log', size, Buffer.from(text));
  await blobs.sync('log');
  await blobs.write('catalog.new', 0, Buffer.from(String(size + text.length)));
  await blobs.sync('catalog.new');
  await blobs.rename('catalog.new', 'catalog');
}

const contentOf = async (blobs: BucketBlobs) =>
  String(await blobs.read('log', 0, Number(await blobs.read('catalog', 0, 20))));

test('a folder that a console has created is empty', async () => {
  const { mock, write } = await open();
  const object = { bytes: Buffer.alloc(0), modifiedMs: 0 };
  mock.objects.set('p/', object).set('p/other', object);
  await expect(write()).rejects.toThrow('is not empty');
  mock.objects.delete('p/other');
  await write();
});

test('a day of passes leaves few pieces, and copies each byte a few times', () => {
  const pieces = [];
  let uploadedBytes = 0;
  for (let second = 0; second < 86_400; second++) {
    const added = 100 + ((second * 7919) % 5000);
    const size = added + sizeOf(pieces.splice(pieces.length - mergeCount(pieces, added)));
    pieces.push(['name', size]);
    uploadedBytes += size;
  }
  expect(pieces.length).toBeLessThan(150);
  expect(uploadedBytes / sizeOf(pieces)).toBeLessThan(6);
});

test.each([true, false])(
  'a restore follows the merges of a running backup; may list: %s',
  async (mayList) => {
    const { mock, write, read } = await open();
    const writer = await write();
    mock.mayList = mayList;
    for (const text of 'abc') await pass(writer, text);
    const reader = await read();
    for (const text of 'defghij') await pass(writer, text);
    expect(mock.keys('p/data/')).toHaveLength(3);
    expect(await contentOf(reader)).toBe('abc');
    expect(await contentOf(await read())).toBe('abcdefghij');
  },
);

test('a later run fences a silent one, and deletes what that has not committed', async () => {
  const { mock, write, read } = await open();
  const first = await write();
  await pass(first, 'a');
  const second = await write();
  await expect(pass(first, 'X')).rejects.toThrow(
    new BackupError('another backup is writing to s3://bucket/p'),
  );
  await pass(second, 'b');
  await pass(await write(), 'c');
  expect(await contentOf(await read())).toBe('abc');
  expect(mock.keys('p/data/')).toHaveLength(3);
});

test.each(['refuse', 'drop'])(
  'the backup stays whole if the store fails (%s) at any request',
  async (kind) => {
    const { mock, write, read } = await open();
    const writer = await write();
    await pass(writer, '.');
    let failures = 0;
    for (let step = 0; step < 20; step++) {
      const before = await contentOf(writer);
      const failsFrom = mock.requests.length + (step % 5);
      mock.mishap = () => (mock.requests.length > failsFrom ? kind : undefined);
      await pass(writer, `${step}`).catch(() => failures++);
      mock.mishap = () => undefined;
      expect([before, `${before}${step}`]).toContain(await contentOf(await read()));
      await pass(writer, ',');
      expect(await contentOf(await read())).toBe(await contentOf(writer));
    }
    expect(failures).toBeGreaterThanOrEqual(8);
  },
);

test('a run leaves a running backup alone, and does not wait for one that has ended', async () => {
  const { store, write } = await open();
  const running = await write();
  let waits = 0;
  const after = (_delayMs, task) => void pass(running, `${waits++}`).then(task);
  const next = () => BucketBlobs.write({ ...runtime, after }, store);
  await expect(next()).rejects.toThrow('another backup is writing to s3://bucket/p');
  await pass(running, 'a');
  await running.close();
  expect(await contentOf(await next())).toBe('0a');
  expect(waits).toBe(1);
});

test('a missing object is damage, and an outage is not', async () => {
  const { mock, write, read } = await open();
  await pass(await write(), 'a');
  const reader = await read();
  mock.mishap = () => 'refuse';
  await expect(contentOf(reader)).rejects.toMatchObject({ name: 'ObjectStoreError' });
  mock.mishap = () => undefined;
  mock.objects.delete(mock.keys('p/data/')[0]);
  await expect(contentOf(reader)).rejects.toThrow(BlobDamagedError);
  mock.objects.get('p/manifest').bytes[20]++;
  await expect(read()).rejects.toThrow('s3://bucket/p/manifest is damaged');
});

test('a backup refuses a prefix that is in use, and a store that ignores If-Match', async () => {
  const { mock, write, read } = await open();
  await expect(read()).rejects.toThrow('s3://bucket/p holds no backup');
  mock.objects.set('p/photo', { bytes: Buffer.alloc(1), modifiedMs: 0 });
  await expect(write()).rejects.toThrow('s3://bucket/p is not empty');
  mock.objects.clear();
  mock.ignoresConditions = true;
  await expect(write()).rejects.toThrow('ignores If-Match');
});
