import { readFileSync, rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { unpack } from '../../test/fixtures/recorded-data.ts';
import { change, clientsOf, insert, observe } from '../fixtures/five-apis.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../harness/server-process.ts';

const fixture = (kind: string) => new URL(`../../test/fixtures/f91c152-${kind}.json.br`, import.meta.url);

/** Both regions answer as the released build did, and then replicate new writes. */
async function expectWhole(data: string, recorded) {
  const server = await ServerProcess.start({ data });
  const [one, two] = server.regions.map(clientsOf);
  onTestFinished(async () => {
    await Promise.all([one.close(), two.close()]);
    await server.dispose();
  });
  for (const region of [one, two]) expect(await observe(region)).toEqual(recorded);

  for (const n of [30, 31]) await insert(one, n);
  await change(one, 3);
  await new FaultClient(server.management).quiesce();
  const later = await observe(two);
  expect(Object.values(later).map(({ all }) => all.length)).toEqual([27, 27, 27, 27, 27]);
  expect(later.cassandra.counters).toEqual([{ pk: 'p0', total: '5' }]);
  expect(await observe(one)).toEqual(later);
}

test('a data directory of f91c152 serves all five APIs, with and without its stores', async () => {
  const data = await makeDataFolder();
  const recorded = unpack(fixture('data'), data);
  expect(readFileSync(`${data}/format`, 'utf8')).toBe('3\n');
  for (const store of ['store', 'shards/1/store'])
    rmSync(`${data}/regions/Two/${store}`, { recursive: true });
  await expectWhole(data, recorded);
});

test('a backup of f91c152 restores all five APIs', async () => {
  const [backup, data] = [await makeDataFolder(), await makeDataFolder()];
  const recorded = unpack(fixture('backup'), backup);
  const { code, stderr } = await runCommand(['restore', '--from', backup, '--data', data]);
  expect(code, stderr).toBe(0);
  await expectWhole(data, recorded);
});
