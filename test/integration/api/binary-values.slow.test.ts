/**
 * Counts the passes over a large binary value in the APIs, the log and the store. Decision 128 lists them.
 */
import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { openFileLog } from '../../../src/log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../../src/runtime/index.ts';
import { openStore } from '../../../src/store/index.ts';
import { type ApiEndpoint, openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { connectMongo, messageOf, replyOf } from '../../kit/mongo-client.ts';
import type { RegionDeployment } from '../../kit/region-deployment.ts';

const VALUE = Buffer.alloc(60_000, Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)));
/** More than a scan visits among the dirty items without their lookup. */
const COUNT = 40;
const LONG_BYTES = 4096;
let regions: RegionDeployment;

afterEach(() => void vi.restoreAllMocks());

async function deploy(api): Promise<ApiEndpoint> {
  const deployment = await openApiDeployment(api, { regions: ['A', 'B'] });
  regions = deployment.regions;
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  return deployment.endpoint('A');
}

/**
 * The passes of `work` over values of `storedBytes` in all. `copied` includes the copies into the kernels
 * that compute a checksum or find fields, so it counts those passes too.
 */
async function countPasses(storedBytes, work) {
  const parse = vi.spyOn(JSON, 'parse');
  const decode = vi.spyOn(Buffer.prototype, 'toString');
  const copy = vi.spyOn(Buffer.prototype, 'copy');
  const set = vi.spyOn(Object.getPrototypeOf(Uint8Array.prototype), 'set');
  const result = await work();
  const count = (lengths) =>
    Math.round(lengths.reduce((sum, length) => sum + (length > LONG_BYTES ? length : 0), 0) / storedBytes);
  const counts = {
    parsed: count(parse.mock.calls.map(([text]) => text.length)),
    strings: count(decode.mock.results.map(({ value }) => value.length)),
    copied: count([
      ...copy.mock.results.map(({ value }) => value),
      ...set.mock.calls.map(([source]) => source.length),
    ]),
  };
  vi.restoreAllMocks();
  return { counts, result };
}

function expectAtMost(counts, limits) {
  for (const [pass, limit] of Object.entries(limits))
    expect.soft(counts[pass], pass).toBeLessThanOrEqual(limit);
}

/** Also counts flushing and replication, in both regions. */
const passes = (storedBytes, work) =>
  countPasses(storedBytes, async () => {
    const result = await regions.until(work());
    await regions.run(60_000);
    return result;
  });

test('a GridFS chunk is never parsed, and is a string once on its way in and once on its way out', async () => {
  const endpoint = await deploy('mongo');
  const { connection, run } = await regions.until(connectMongo(endpoint));
  const base64 = VALUE.toString('base64');
  const measure = (...commands) => {
    const messages = commands.map(messageOf);
    return passes(COUNT * base64.length, async () => {
      const replies = [];
      for (const message of messages) replies.push(await connection.request(message));
      return replies;
    });
  };
  const index = { key: { files_id: 1, n: 1 }, name: 'chunks', unique: true };
  await regions.until(run({ createIndexes: 'fs.chunks', indexes: [index] }));
  const data = { $binary: { base64, subType: '00' } };
  const documents = Array.from({ length: COUNT }, (_, n) => ({ _id: n, files_id: 1, n, data }));
  const find = (id) => ({ find: 'fs.chunks', filter: { files_id: id }, sort: { n: 1 } });

  // The search for another file meets the chunks before they are flushed.
  const upload = await measure({ insert: 'fs.chunks', documents }, find(2));
  expectAtMost(upload.counts, { parsed: 0, strings: 1, copied: 9 });
  const download = await measure(find(1));
  expect(replyOf(download.result[0]).cursor.firstBatch).toEqual(documents);
  expectAtMost(download.counts, { parsed: 0, strings: 1, copied: 2 });
  const deletion = await measure(
    { delete: 'fs.chunks', deletes: [{ q: { files_id: 1 }, limit: 0 }] },
    find(2),
  );
  expect(replyOf(deletion.result[0]).n).toBe(COUNT);
  expectAtMost(deletion.counts, { parsed: 0, strings: 0, copied: 4 });
});

test('a CQL blob is a string once on its way in, and not on its way out', async () => {
  const endpoint = await deploy('cassandra');
  const connection = await regions.until(signIn(endpoint));
  await regions.until(cqlRows(endpoint, CREATE_KEYSPACE));
  await regions.until(cqlRows(endpoint, 'CREATE TABLE ks.files (k int PRIMARY KEY, data blob)'));
  const measure = (text, values) =>
    passes(2 * VALUE.length, () => connection.request(queryFrame(text, values)));

  const insert = await measure('INSERT INTO ks.files (k, data) VALUES (1, ?)', [VALUE]);
  expect(errorCodeOf(insert.result)).toBeUndefined();
  expectAtMost(insert.counts, { parsed: 0, strings: 1, copied: 5 });
  const select = await measure('SELECT data FROM ks.files WHERE k = 1');
  expect(select.result.subarray(-VALUE.length).equals(VALUE)).toBe(true);
  expectAtMost(select.counts, { parsed: 0, strings: 0, copied: 2 });
  const deletion = await measure('DELETE FROM ks.files WHERE k = 1');
  expectAtMost(deletion.counts, { parsed: 1, strings: 1, copied: 0 });
});

test('the log and the store pass over a value only to copy it into place and to checksum it', async () => {
  const directory = await mkdtemp(`${tmpdir()}/orrery-passes-`);
  const [runtime, disk] = [createNodeRuntime(), createNodeDisk()];
  const log = await openFileLog({ runtime, disk, directory: `${directory}/log`, tailCacheBytes: 0 });
  const store = await openStore({ runtime, disk, formatVersion: 1, directory: `${directory}/store` });
  onTestFinished(async () => {
    await Promise.all([log.close(), store.close()]);
    await rm(directory, { recursive: true });
  });
  const value = createHash('shake128', { outputLength: 340_000 }).digest();
  const copies = async (work) => (await countPasses(value.length, work)).counts.copied;

  expect.soft(await copies(() => log.append(1, 0, [value]))).toBe(2);
  await log.append(1, 1, [Buffer.of(1)]);
  expect.soft(await copies(() => log.read(1, 1, 1))).toBe(1);
  expect
    .soft(
      await copies(() => store.write([{ key: Buffer.of(1), value }])),
      'into the batch, then into its sorted block',
    )
    .toBe(3);
  expect.soft(await copies(() => store.getMany([Buffer.of(1)]))).toBe(2);
});
