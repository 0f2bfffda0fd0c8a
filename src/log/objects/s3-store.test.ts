import { expect, onTestFinished, test } from 'vitest';
import { S3Mock } from '../../../test/kit/s3-mock.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { getRange, MissingObjectError, RefusedRequestError } from './object-store.ts';
import { S3Store } from './s3-store.ts';

async function open(changes = {}) {
  const mock = await S3Mock.start();
  const runtime = { ...createNodeRuntime(), random: () => 0 };
  const store = new S3Store(runtime, { ...mock.location('a/b=c'), ...changes });
  onTestFinished(() => store.close());
  return { mock, store };
}

test('objects are written, read in ranges, listed in pages and deleted below the prefix', async () => {
  const { mock, store } = await open();
  const keys = Array.from({ length: 12 }, (_, at) => `d/${at + 10}`);
  for (const key of [...keys, 'e']) await store.put(key, Buffer.from(`is ${key}`));
  expect(mock.keys()).toContain('a/b=c/e');
  expect(String(await getRange(store, 'd/11', { start: 3, stop: 6 }))).toBe('d/1');
  await store.remove('d/10');
  await store.remove('d/10');
  const listed = [];
  for await (const object of store.list('d/')) listed.push(object);
  expect(listed).toEqual(
    keys.slice(1).map((key) => ({ key, modifiedMs: mock.objects.get(`a/b=c/${key}`).modifiedMs })),
  );
});

test('the server copies an object, and refuses to copy a missing one', async () => {
  const { store } = await open();
  await store.put('from', Buffer.from('abc'));
  await store.copy(store.addressOf('from'), 'to');
  expect(String((await store.get('to')).bytes)).toBe('abc');
  await expect(store.copy(store.addressOf('none'), 'to')).rejects.toThrow(RefusedRequestError);
});

test('a missing or short object is an error, never a short read', async () => {
  const { store } = await open();
  await store.put('short', Buffer.from('abc'));
  for (const [key, start] of [
    ['none', 0],
    ['short', 0],
    ['short', 3],
  ])
    await expect(getRange(store, key, { start, stop: 4 })).rejects.toThrow(MissingObjectError);
});

test('a conditional write takes effect only on the version that it names', async () => {
  const { store } = await open();
  const first = await store.replace('m', Buffer.from('1'), undefined);
  expect(await store.replace('m', Buffer.from('2'), undefined)).toBeUndefined();
  const etag = await store.replace('m', Buffer.from('3'), first);
  expect(await store.replace('m', Buffer.from('4'), first)).toBeUndefined();
  expect(await store.get('m')).toEqual({ bytes: Buffer.from('3'), etag });
});

test('a request is repeated after a refusal or a broken response, four times at most', async () => {
  const { mock, store } = await open();
  await store.put('k', Buffer.from('whole'));
  const mishaps = ['refuse', 'cut', 'drop'];
  mock.mishap = () => mishaps.shift();
  expect(String((await store.get('k')).bytes)).toBe('whole');
  mock.mishap = () => 'refuse';
  await expect(store.get('k')).rejects.toThrow('answered a read with 503 SlowDown');
  expect(mock.requests).toHaveLength(1 + 4 + 4);
});

test.each([
  [{ secretAccessKey: 'wrong' }, '403 SignatureDoesNotMatch; check AWS_SECRET_ACCESS_KEY'],
  [{ bucket: 'other' }, '404 NoSuchBucket; create the bucket'],
])('with %o, the error gives the cure and no credentials', async (changes, reason) => {
  const { mock, store } = await open(changes);
  const error = await store.get('k').catch((thrown) => thrown);
  expect(error.message).toBe(`${store.url} at ${mock.endpoint} answered a read with ${reason}`);
  expect(error.cause).toBeUndefined();
});
