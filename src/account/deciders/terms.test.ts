import { expect, test } from 'vitest';
import { AccountView } from '../account-view.ts';
import { namesOfVersion } from '../cluster-version.ts';
import { decide } from '../commands/apply-command.ts';
import { withChanges } from '../directory/account-change.ts';
import { initialAccountState } from '../initial-state.ts';
import { deciderOf } from './decider.ts';

const FRESH = initialAccountState({
  id: 'tested',
  tokenSecret: 'secret',
  regions: ['A', 'B'],
  multipleWriteRegions: true,
  consistency: { level: 'Session', stalenessOperations: 100, stalenessSeconds: 5 },
});
const WITH_TABLE = { ...FRESH, containers: { table: { definition: { model: { api: 'cassandra' } } } } };
const B_FIRST = { kind: 'changePriorities', regions: ['B', 'A'] };

const after = (state, ...commands) =>
  commands.reduce((now, command) => withChanges(now, [decide(new AccountView(now), command).change]), state);
function termOf(state, write = { isSerial: true }) {
  const { region, awaited } = deciderOf(state, { region: 'A', ...write });
  return [region, ...awaited];
}

test('an account without a Cassandra table has nothing to drain', () => {
  expect(termOf(after(FRESH, B_FIRST))).toEqual(['B']);
});

test('in an account stored at version 1, the oldest region hands over when the version rises', () => {
  const old = { ...after(WITH_TABLE, B_FIRST), serial: undefined, features: namesOfVersion(1) };
  expect(termOf(old)).toEqual(['A']);
  expect(termOf(after(old, { kind: 'enableFeatures', features: namesOfVersion(3) }))).toEqual(['B', 'A']);
});

test('a late completion does not end the next handover', () => {
  const first = after(WITH_TABLE, B_FIRST);
  const second = after(first, { kind: 'changePriorities', regions: ['A', 'B'] });
  const completion = ({ serial }) => ({ kind: 'openTerm', revision: serial.revision });
  expect(() => after(second, completion(first))).toThrow('later term');
  expect(termOf(after(second, completion(second)))).toEqual(['A']);
});

test('a change to several write regions begins with the one write region', () => {
  const single = { ...WITH_TABLE, multipleWriteRegions: false, regions: FRESH.regions.toReversed() };
  const kinds = ['beginWriteModeChange', 'changeWriteMode', 'cancelHandover'];
  expect(termOf(after(single, ...kinds.map((kind) => ({ kind, isMultiple: true }))))).toEqual(['B']);
});
