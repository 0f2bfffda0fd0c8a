import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { bytesInMemory } from '../text-file.ts';
import { archivedCollections } from './archive.ts';
import { bsonDocuments } from './bson-documents.ts';
import { seriesOf } from './collections.ts';
import { bucketReader } from './measurements.ts';

const fixture = (name) => bytesInMemory(name, gunzipSync(readFileSync(`test/fixtures/files/${name}.gz`)));
const BUCKETS = fixture('series/weather/system.buckets.readings.bson');
const archived = (name) =>
  archivedCollections(fixture('series.archive'), expect.fail).find(({ id }) => id === name);

function read(file, series) {
  const notes = [];
  const rows = [
    ...bsonDocuments(file, bucketReader(file, { series, note: (note) => notes.push(note) })).rows,
  ];
  return { rows, texts: rows.map(({ text, problem }) => text ?? problem), notes: notes.join() };
}

test("compressed and open buckets give what mongod's find has returned", () => {
  const readings = archived('readings');
  const { texts } = read(fixture('series-found.bson'));
  expect(texts).toHaveLength(902);
  expect(read(readings.bytes, seriesOf(readings)).texts).toEqual(texts);
  expect(read(fixture('series-found.bson'), seriesOf(readings)).texts).toEqual(texts);
});

test('measurements that share an _id all stay', () => {
  const shared = archived('shared');
  const { texts, notes } = read(shared.bytes, seriesOf(shared));
  expect(texts.map((text) => JSON.parse(text)._id)).toEqual([
    'a',
    { original: 'a', repeat: 1 },
    { original: 'a', repeat: 2 },
  ]);
  expect(notes).toContain('share an _id');
});

test('buckets without their metadata are known by the name of their file', () => {
  const { texts, notes } = read(BUCKETS);
  expect(JSON.parse(texts.at(-1)).meta).toBe('narrow');
  expect(notes).toContain("named 'meta'");
});

test('a damaged bucket gives a bad row or valid JSON', () => {
  const first = BUCKETS.read(0, BUCKETS.read(0, 4).readInt32LE());
  let refused = 0;
  for (let at = 4; at < first.length; at += Math.ceil(first.length / 150))
    for (const { text, problem } of read(bytesInMemory('a', first.with(at, first[at] ^ 0x87)), {}).rows)
      if (problem) refused++;
      else JSON.parse(text);
  expect(refused).toBeGreaterThan(0);
});
