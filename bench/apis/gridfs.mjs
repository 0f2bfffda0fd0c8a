// GridFS beside mongod (on PATH), both durable: `node bench/apis/gridfs.mjs [MIB]`.
// The driver comes from `npm ci --prefix conformance`.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { startMongod, startOrrery } from '../../conformance/mongo-judges/servers.mjs';
import { compareOperations, reportMemory } from '../lib/api-bench.mjs';

const { GridFSBucket } = createRequire(new URL('../../conformance/', import.meta.url))('mongodb');
const mebibytes = Number(process.argv[2] ?? 50);
const file = randomBytes(mebibytes * 2 ** 20);

const targets = [];
for (const [name, start] of Object.entries({ Orrery: startOrrery, mongod: startMongod })) {
  const server = await start();
  const client = new GridFSBucket(server.db('bench', { writeConcern: { journal: true } }));
  targets.push({ name, pid: server.pid, client });
}

// Each round takes one file, so that every file that is deleted has been uploaded.
const operations = {
  'upload, per MiB': (bucket, n) =>
    pipeline(Readable.from([file]), bucket.openUploadStream(`f${n}`, { id: n + 1 })),
  'download, per MiB': async (bucket, n) =>
    assert(file.equals(await buffer(bucket.openDownloadStream(n + 1)))),
  'delete, per MiB': (bucket, n) => bucket.delete(n + 1),
};
const settings = { seconds: 0, callers: 1, units: mebibytes };
await compareOperations(`GridFS, files of ${mebibytes} MiB`, targets, operations, settings);
await reportMemory(targets);
process.exit(0);
