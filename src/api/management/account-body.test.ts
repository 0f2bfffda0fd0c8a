import { describe, expect, test } from 'vitest';
import { applyCommand, initialAccountState } from '../../account/index.ts';
import { accountBody, accountCommands } from './account-body.ts';

const state = initialAccountState({
  id: 'tested',
  tokenSecret: 'secret',
  regions: ['A', 'B'],
  multipleWriteRegions: false,
  consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
});

test('the account is shown with names, not origins', () => {
  expect(accountBody(state)).toMatchObject({
    automaticFailover: false,
    regions: ['A', 'B'],
    quorum: { epoch: 1, regions: ['A', 'B'] },
    topology: { kind: 'auto' },
    consistency: { level: 'Session' },
  });
});

describe('changes', () => {
  test('unsafe bounds need consent only where they take effect', () => {
    const consistency = { level: 'BoundedStaleness', stalenessOperations: 40, stalenessSeconds: 5 };
    const unsafe = { ...state, consistency };
    const change = (policy) => () =>
      applyCommand(unsafe, accountCommands({ consistency: policy }, unsafe)[0]);
    expect(change({ level: 'Session' })).not.toThrow();
    expect(change({ level: 'Session', stalenessOperations: 41 })).toThrow('staleness bound');
    expect(change({ level: 'BoundedStaleness' })).toThrow('staleness bound');
  });

  test('omitted fields of a policy keep their values', () => {
    expect(accountCommands({ consistency: { level: 'Strong' } }, state)).toEqual([
      {
        kind: 'changeConsistency',
        consistency: { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 },
        isUnsafe: false,
      },
    ]);
    expect(accountCommands({ topology: { kind: 'chain' } }, state)).toEqual([
      { kind: 'changeTopology', topology: { kind: 'chain' } },
    ]);
    expect(accountCommands({ regions: ['B', 'A'], automaticFailover: true }, state)).toEqual([
      { kind: 'changePriorities', regions: ['B', 'A'] },
      { kind: 'changeAutomaticFailover', isOn: true },
    ]);
    expect(accountCommands({}, state)).toEqual([]);
  });

  test.each([
    [undefined],
    ['x'],
    [{ regions: 'A' }],
    [{ automaticFailover: 'yes' }],
    [{ consistency: 'Strong' }],
    [{ topology: 'chain' }],
  ])('%j is refused', (body) => {
    expect(() => accountCommands(body, state)).toThrow();
  });
});
