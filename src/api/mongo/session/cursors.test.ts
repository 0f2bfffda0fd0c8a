import { expect, test } from 'vitest';
import { doc } from '../bson/index.ts';
import { RegionNodes } from '../nodes/region-nodes.ts';
import { Operation } from '../operation.ts';
import { Cursors, sourceOf } from './cursors.ts';

test.each([
  { matchedBytes: 0, fitting: 10_000 },
  { matchedBytes: 64 << 20, fitting: 8 },
  { matchedBytes: 1 << 30, fitting: 5 },
])('a region holds $fitting cursors that read $matchedBytes bytes', async ({ matchedBytes, fitting }) => {
  let draws = 0;
  const runtime = { nowMs: () => 0, monotonicMs: () => 0, random: () => ++draws / 2 ** 20 };
  const services = { runtime, nodes: new RegionNodes({ runtime }) };
  const operation = new Operation(services, {}, doc({ find: 'c', batchSize: 0, $db: 'd' }));
  operation.work.matchedBytes = matchedBytes;
  const cursors = new Cursors();
  const open = async () => (await cursors.open(operation, 'c', sourceOf([]))).get('cursor').get('id');
  const first = await open();
  while (cursors.size < fitting) await open();
  await expect(open()).rejects.toMatchObject({ code: 146 });
  cursors.kill(first);
  await open();
  expect(cursors.size).toBe(fitting);
});
