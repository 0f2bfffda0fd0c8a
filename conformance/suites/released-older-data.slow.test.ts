import { readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { unpack } from '../../test/fixtures/recorded-data.ts';
import { expectWhole, openAt, restored } from '../fixtures/reopened.ts';
import { makeDataFolder } from '../harness/server-process.ts';

const fixture = (kind: string) => new URL(`../../test/fixtures/f91c152-${kind}.json.br`, import.meta.url);

test('a data directory of f91c152 serves all five APIs, with and without its stores', async () => {
  const data = await makeDataFolder();
  const recorded = unpack(fixture('data'), data);
  expect(readFileSync(`${data}/format`, 'utf8')).toBe('3\n');
  for (const store of ['store', 'shards/1/store'])
    rmSync(`${data}/regions/Two/${store}`, { recursive: true });
  await expectWhole(await openAt(data), recorded);
});

test('a backup of f91c152 restores all five APIs', async () => {
  const { data, recorded } = await restored(fixture('backup'));
  await expectWhole(await openAt(data), recorded);
});
