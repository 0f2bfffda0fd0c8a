import { expect, test } from 'vitest';
import { accountDocument } from '../account-document.ts';
import { initialAccountState } from '../initial-state.ts';
import { roleOf, takesWrites } from '../topology/region-roles.ts';
import { applyCommand } from './apply-command.ts';

const REGIONS = ['A', 'B', 'C'];

function account(multipleWriteRegions = true) {
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  return initialAccountState({
    id: 'a',
    tokenSecret: 's',
    regions: REGIONS,
    multipleWriteRegions,
    consistency,
  });
}

const after = (state, ...commands) => commands.reduce((one, next) => applyCommand(one, next).state, state);
const begin = (region, role) => ({ kind: 'beginRoleChange', region, role });
const change = (region, role) => [begin(region, role), { kind: 'completeRoleChange', region }];
const roles = (state) => state.regions.map((region) => `${region.name} ${roleOf(state, region)}`);
const writers = (state) => REGIONS.filter((name) => takesWrites(state, name));

function locations(state) {
  const endpoints = REGIONS.map((name) => ({ name, endpoint: `http://${name}` }));
  const { writableLocations, readableLocations } = accountDocument(state, endpoints);
  return [writableLocations, readableLocations].map((list) => list.map(({ name }) => name).join(''));
}

test('a demoted region stops writing at the first step, and gives up the first place at the second', () => {
  const draining = after(account(), begin('A', 'read'));
  expect([writers(draining), draining.regions[0].name]).toEqual([['B', 'C'], 'A']);
  expect(writers(after(draining, { kind: 'cancelRoleChange', region: 'A' }))).toEqual(REGIONS);
  const demoted = after(draining, { kind: 'completeRoleChange', region: 'A' });
  expect(roles(demoted)).toEqual(['B read-write', 'C read-write', 'A read']);
  expect(demoted.epoch).toBe(draining.epoch + 1);
});

test('a promoted region writes only after the second step', () => {
  const promoting = after(account(), ...change('C', 'read'), begin('C', 'write'));
  expect(writers(promoting)).toEqual(['A', 'B']);
  expect(writers(after(promoting, { kind: 'completeRoleChange', region: 'C' }))).toEqual(REGIONS);
});

test('the account document lists each region for what its role allows', () => {
  const state = after(account(), ...change('A', 'write'), ...change('C', 'read'));
  expect(locations(state)).toEqual(['BA', 'BC']);
  expect(locations(after(account(false), ...change('A', 'write')))).toEqual(['A', 'BC']);
});

test('an account keeps a write region and a read region', () => {
  const lone = after(account(), ...change('B', 'read'), ...change('C', 'read'));
  expect(() => after(lone, begin('A', 'read'))).toThrow(/last write region/);
  expect(() => after(lone, { kind: 'beginRemoval', region: 'A' })).toThrow(/last write region/);
  expect(() => after(lone, { kind: 'changePriorities', regions: ['B', 'A', 'C'] })).toThrow(
    /read regions last/,
  );
  const writing = after(account(), ...change('A', 'write'), ...change('B', 'write'));
  expect(() => after(writing, begin('C', 'write'))).toThrow(/last read region/);
  expect(locations(after(writing, { kind: 'takeOffline', region: 'C' }))).toEqual(['BA', 'BA']);
});

test('a read region takes the place of the last write region when that goes offline', () => {
  const lone = after(account(), ...change('B', 'read'), ...change('C', 'read'));
  const state = after(lone, { kind: 'takeOffline', region: 'A', successor: 'B' });
  expect(roles(state)).toEqual(['B read-write', 'C read', 'A read-write']);
  expect(writers(state)).toEqual(['B']);
});

test('no shard is left without a write region', () => {
  const offline = (region) => ({ kind: 'inShard', shard: 1, command: { kind: 'takeOffline', region } });
  const state = after(account(), { kind: 'addShards', count: 2 }, ...change('C', 'read'), offline('A'));
  for (const command of [offline('B'), begin('B', 'read'), { kind: 'takeOffline', region: 'B' }])
    expect(() => after(state, command)).toThrow(/Shard 1 would have no write region/);
});
