import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CommandError } from '../../terminal.ts';
import { bytesInMemory } from '../text-file.ts';
import { archivedCollections } from './archive.ts';
import { bsonDocuments } from './bson-documents.ts';

const ARCHIVE = readFileSync('test/fixtures/files/store.archive');
const BSON = readFileSync('test/fixtures/files/dump/store/orders.bson');

const rowsOf = (file) => [...bsonDocuments(file).rows];
const archived = (file) => archivedCollections(file, () => undefined).flatMap(({ bytes }) => rowsOf(bytes));

/** What `read` gives for each prefix of the bytes, and for each changed byte, unless it refuses them. */
function* accepted(whole, read) {
  for (let at = 4; at < whole.length; at++)
    for (const bytes of [whole.subarray(0, at), ...[1, 0x80].map((bit) => whole.with(at, whole[at] ^ bit))])
      try {
        yield read(bytesInMemory('a', bytes));
      } catch (error) {
        expect(error).toBeInstanceOf(CommandError);
      }
}

test('a damaged archive is refused, or has all its documents unchanged', () => {
  const rows = archived(bytesInMemory('a', ARCHIVE));
  expect(rows).toHaveLength(3);
  for (const found of accepted(ARCHIVE, archived)) expect(found).toEqual(rows);
});

test('damaged BSON, which has no checksum, is refused or gives bad rows and valid JSON', () => {
  for (const rows of accepted(BSON, rowsOf))
    for (const { text, problem } of rows) expect(problem ?? JSON.parse(text)).toBeTruthy();
});
