import { expect, test } from 'vitest';
import { IndexRows } from './index-rows.ts';

test('a definition that does not select the partition key causes a warning', () => {
  const warningsOf = (query, path) => {
    const warnings = [];
    const index = { definition: { id: 'i', partitionKey: { paths: [path] }, secondaryIndex: { query } } };
    new IndexRows({ index, warn: (message) => warnings.push(message) }).warnOfMissingKey();
    return warnings;
  };
  expect(warningsOf('SELECT c.town.zip FROM c', '/town/zip')).toEqual([expect.stringContaining('/town/zip')]);
  expect(warningsOf('SELECT c.town.zip FROM c', '/zip')).toEqual([]);
  expect(warningsOf('SELECT * FROM c', '/town/zip')).toEqual([]);
});
