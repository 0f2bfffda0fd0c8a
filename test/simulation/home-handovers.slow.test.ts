import { expect, test } from 'vitest';
import { namedHomes } from '../../src/account/index.ts';
import { openApiDeployment } from '../kit/api-deployment.ts';
import { CONNECT } from './crossing/clients.ts';

async function open(options = {}) {
  const { regions, endpoint } = await openApiDeployment('table', options);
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

test('a write that a stuck handover holds succeeds once the change is cancelled', async () => {
  const { regions, directory, client, ridOf } = await open();
  const play = async () => {
    await client('A', 'seats').create();
    await regions.changes.setHome(ridOf('seats'), 'B');
    regions.isolate('C');
    await client('B', 'seats').insert('last');
    await directory.execute({ kind: 'setHome', rid: ridOf('seats'), region: 'C' });
    const held = ['A', 'B'].map((region) => client(region, 'seats').insert(region));
    expect(await Promise.all([...held, regions.changes.resume()])).toEqual([true, true, undefined]);
  };
  await regions.until(play());
  await regions.close();
});

test.each([[[]], [['A', 'C']]])(
  'a forced move is never stored without its report (readers: %j)',
  async (readers) => {
    const { regions, directory, client, ridOf } = await open({ reportsFailovers: true });
    await regions.until(client('A', 'seats').create());
    await regions.until(regions.changes.setHome(ridOf('seats'), 'B'));
    for (const region of readers) await regions.until(regions.changes.changeRole(region, 'read'));
    const states = [];
    directory.onChange((state) => states.push(state));
    await regions.until(regions.changes.takeOffline('B'));
    const moved = states.filter((state) => namedHomes(state)[0].region !== 'B');
    expect(moved.length).toBeGreaterThan(1);
    for (const state of moved)
      expect(state.failovers).toMatchObject([{ region: 'B', homes: namedHomes(state) }]);
    await regions.close();
  },
);
