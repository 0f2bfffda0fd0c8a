/** How often the APIs turn a large binary value into text, or parse it. Decision 128 lists all passes. */
import { afterEach, expect, test, vi } from 'vitest';
import { type ApiEndpoint, openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { connectMongo, messageOf, replyOf } from '../../kit/mongo-client.ts';
import type { RegionDeployment } from '../../kit/region-deployment.ts';

const VALUE = Buffer.alloc(60_000, Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)));
/** More than a scan visits among the dirty items without their lookup. */
const COUNT = 40;
const LONG_BYTES = 4096;
let regions: RegionDeployment;

afterEach(async () => {
  vi.restoreAllMocks();
  await regions.close();
  expect(regions.failures).toEqual([]);
});

async function deploy(api): Promise<ApiEndpoint> {
  const deployment = await openApiDeployment(api, { regions: ['A', 'B'] });
  regions = deployment.regions;
  return deployment.endpoint('A');
}

/** The passes of `work` over values of `storedBytes` each, with flushing and replication. */
async function passes(storedBytes, work) {
  const parse = vi.spyOn(JSON, 'parse');
  const decode = vi.spyOn(Buffer.prototype, 'toString');
  const copy = vi.spyOn(Buffer.prototype, 'copy');
  const result = await regions.until(work());
  await regions.run(60_000);
  const count = (lengths) =>
    Math.round(lengths.reduce((sum, length) => sum + (length > LONG_BYTES ? length : 0), 0) / storedBytes);
  const counts = {
    parsed: count(parse.mock.calls.map(([text]) => text.length)),
    strings: count(decode.mock.results.map(({ value }) => value.length)),
    copied: count(copy.mock.results.map(({ value }) => value)),
  };
  vi.restoreAllMocks();
  return { counts, result };
}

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
  expect.soft(upload.counts).toMatchObject({ parsed: 0, strings: 1 });
  const download = await measure(find(1));
  expect(replyOf(download.result[0]).cursor.firstBatch).toEqual(documents);
  expect.soft(download.counts).toEqual({ parsed: 0, strings: 1, copied: 1 });
  const deletion = await measure(
    { delete: 'fs.chunks', deletes: [{ q: { files_id: 1 }, limit: 0 }] },
    find(2),
  );
  expect(replyOf(deletion.result[0]).n).toBe(COUNT);
  expect.soft(deletion.counts).toMatchObject({ parsed: 0, strings: 0 });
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
  expect.soft(insert.counts).toMatchObject({ parsed: 0, strings: 1 });
  const select = await measure('SELECT data FROM ks.files WHERE k = 1');
  expect(select.result.subarray(-VALUE.length).equals(VALUE)).toBe(true);
  expect.soft(select.counts).toMatchObject({ parsed: 0, strings: 0 });
  const deletion = await measure('DELETE FROM ks.files WHERE k = 1');
  expect.soft(deletion.counts).toMatchObject({ parsed: 1, strings: 1 });
});
