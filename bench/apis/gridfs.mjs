// GridFS beside mongod, both durable.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { GridFSBucket } from '../../conformance/harness/mongo-servers.mjs';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison } from '../lib/comparison.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { ROUNDS } from '../lib/statistics.mjs';

/** The warm-up and each round download a file that nobody has read yet. */
const FILES = ROUNDS + 1;

/** @param {number} mebibytes @param {import('../parts.mjs').Settings} settings */
export async function measureGridFs(mebibytes, settings) {
  const comparison = new Comparison(`GridFS, files of ${mebibytes} MiB`, 'mongod', settings);
  const skipped = comparison.skipWithout('mongod');
  if (skipped) return skipped;
  const file = randomBytes(mebibytes * 2 ** 20);
  const upload = (bucket, n) =>
    pipeline(Readable.from([file]), bucket.openUploadStream(`f${n}`, { id: n + 1 }));
  const download = async (bucket, n) => assert(file.equals(await buffer(bucket.openDownloadStream(n + 1))));
  const replace = (bucket, n) => upload(bucket, FILES + n).then(() => bucket.delete(n + 1));
  const targets = await startMongoTargets((db) => new GridFSBucket(db));
  for (const { client } of targets) for (let n = 0; n < FILES; n++) await upload(client, n);
  await Promise.all(targets.map(({ pid }) => settled(pid)));
  const options = { seconds: 0, callers: 1, units: mebibytes };
  await comparison.measure(targets, { bulk: { 'download, per MiB': download } }, options);
  await comparison.measure(
    targets,
    { bulk: { 'upload and delete, per MiB': replace } },
    { ...options, isWrite: true },
  );
  return comparison.finish(targets);
}
