// GridFS beside mongod (on PATH), both durable: `node bench/apis/gridfs.mjs [MIB]`.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { GridFSBucket } from '../../conformance/harness/mongo-servers.mjs';
import { compareOperations, reportMemory } from '../lib/api-bench.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';

const mebibytes = Number(process.argv[2] ?? 50);
const file = randomBytes(mebibytes * 2 ** 20);

const targets = await startMongoTargets((db) => new GridFSBucket(db));

// Each round takes one file, so that every file that is deleted has been uploaded.
const upload = (bucket, n) =>
  pipeline(Readable.from([file]), bucket.openUploadStream(`f${n}`, { id: n + 1 }));
const download = async (bucket, n) => assert(file.equals(await buffer(bucket.openDownloadStream(n + 1))));
const compare = (operations, isWrite) =>
  compareOperations(`GridFS, files of ${mebibytes} MiB`, targets, operations, {
    seconds: 0,
    callers: 1,
    units: mebibytes,
    isWrite,
  });
await compare({ 'upload, per MiB': upload }, true);
await compare({ 'download, per MiB': download }, false);
await compare({ 'delete, per MiB': (bucket, n) => bucket.delete(n + 1) }, true);
await reportMemory(targets);
process.exit(0);
