import { expect, test } from 'vitest';
import { namedHomes } from '../../src/account/index.ts';
import { openApiDeployment } from '../kit/api-deployment.ts';
import { CONNECT } from './crossing/clients.ts';

async function open() {
  const { regions, endpoint } = await openApiDeployment('table');
  const { directory } = regions;
  const client = (region, container) => CONNECT.sql(endpoint(region, 'sql'), container);
  const ridOf = (container) => directory.findContainer('d', container).rid;
  return { regions, directory, client, ridOf };
}

test.each([
  ['completes', true, 'C'],
  ['takes back', false, 'B'],
])('a stuck handover delays no other container, and a restarted server %s it', async (_, isHealed, home) => {
  const { regions, directory, client, ridOf } = await open();
  const getStuck = async () => {
    for (const id of ['seats', 'leases', 'likes']) await client('A', id).create();
    for (const id of ['seats', 'leases']) await regions.changes.setHome(ridOf(id), 'B');
    regions.isolate('C');
    await client('B', 'seats').insert('last');
    await expect(regions.changes.setHome(ridOf('seats'), 'C')).rejects.toThrow("'C' lacks writes of 'B'");
    await directory.execute({ kind: 'setHome', rid: ridOf('seats'), region: 'C' });
    for (const region of ['B', 'C']) await expect(client(region, 'seats').insert('held')).rejects.toThrow();
    expect([await client('A', 'leases').insert('1'), await client('C', 'likes').insert('1')]).toEqual([
      true,
      true,
    ]);
  };
  await regions.until(getStuck());
  regions.changes.stop();
  if (isHealed) {
    regions.heal();
    await regions.until(regions.runtime.sleep(10_000, 'reconnection'));
  }
  await regions.restartChanges();
  expect(namedHomes(directory.state)).toContainEqual({ database: 'd', container: 'seats', region: home });
  const inserts = ['last', 'held'].map((id) => client('A', 'seats').insert(id));
  expect(await regions.until(Promise.all(inserts))).toEqual([false, true]);
  await regions.close();
});

test('the successor of a lost home waits for the writes of an earlier home', async () => {
  const { regions, client, ridOf } = await open();
  const play = async () => {
    await client('A', 'seats').create();
    await regions.changes.setHome(ridOf('seats'), 'B');
    regions.isolate('A');
    await client('B', 'seats').insert('last');
    await regions.changes.setHome(ridOf('seats'), 'C');
    await regions.changes.takeOffline('C');
    await expect(client('A', 'seats').insert('last')).rejects.toThrow('ServiceUnavailable');
    regions.heal();
    await regions.runtime.sleep(10_000, 'reconnection');
    expect(await client('A', 'seats').insert('last')).toBe(false);
  };
  await regions.until(play());
  await regions.close();
});
