import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { AccountView } from '../account-view.ts';
import { initialAccountState } from '../initial-state.ts';
import { applyCommand } from './apply-command.ts';

function accountWithContainer() {
  let state = initialAccountState({
    ...{ id: 'a', tokenSecret: 's', regions: ['A'], multipleWriteRegions: false },
    consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  const execute = (command) => {
    const applied = applyCommand(state, { ...command, timeMs: 1_000 });
    state = applied.state;
    return applied.result;
  };
  const { rid: databaseRid } = execute({ kind: 'createDatabase', id: 'd' });
  const definition = normalizeContainer({ id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash' } });
  const old = execute({ kind: 'createContainer', databaseRid, definition });
  return { execute, old, now: () => state };
}

test('the new container has new partitions, and the definition, offer, scripts and first rid of the old', () => {
  const { execute, old, now } = accountWithContainer();
  const script = { kind: 'storedProcedure', id: 'p', body: 'function () {}' };
  execute({ kind: 'createScript', containerRid: old.rid, definition: script });
  const [offer] = Object.values(now().offers);
  const second = execute({ kind: 'truncateContainer', rid: old.rid });
  const third = execute({ kind: 'truncateContainer', rid: second.rid });
  expect(new Set([old, second, third].map(({ partitions }) => partitions[0].number)).size).toBe(3);
  expect(new AccountView(now()).containersOf(old.databaseRid)).toEqual([third]);
  expect(third).toMatchObject({ definition: old.definition, firstRid: old.rid });
  expect(Object.values(now().offers)).toEqual([{ ...offer, resourceRid: third.rid }]);
  expect(Object.values(now().scripts)).toMatchObject([{ containerRid: third.rid, definition: script }]);
  expect(() => execute({ kind: 'truncateContainer', rid: old.rid })).toThrow('does not exist');
});
