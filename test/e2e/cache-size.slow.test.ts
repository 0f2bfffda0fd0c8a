import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { keyHeader } from './kit/sql-client.ts';
import { DOCS, eventually, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();

test('the processes of two regions each keep to half of --cache-size', async () => {
  const flags = ['--regions', 'A,B', '--isolation', 'process', '--cache-size', '1MB'];
  const { client, ready } = await startTrimming(own, own.data, ...flags);
  await client.makeContainer('d', 'c');
  const writer = new Writer();
  await Promise.all(Array.from({ length: 40 }, (_, n) => writer.put(client, `i${n}`, 'x'.repeat(30_000))));
  const metric = async (name: string) => {
    const text = await (await fetch(`${ready.management}metrics`)).text();
    return Number(text.match(`${name}\\{region="A"\\} (\\d+)`)?.[1]);
  };
  await eventually(async () => expect(await metric('orrery_dirty_bytes')).toBeLessThan(30_000));
  for (const [id, n] of writer.values)
    expect((await client.ask('GET', `${DOCS}/${id}`, { headers: keyHeader(id) })).json.n).toBe(n);
  await eventually(async () => expect(await metric('orrery_cached_bytes')).toBeGreaterThan(256 << 10));
  expect(await metric('orrery_cached_bytes')).toBeLessThan(512 << 10);
});
