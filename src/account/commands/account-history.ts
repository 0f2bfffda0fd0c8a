import type { ContainerDefinition } from '../../resource/index.ts';
import type { AccountState } from '../state.ts';
import { type Decision, step } from './decision.ts';

/** A definition with what it takes from the account. Every node then finds that in the definition alone. */
export function inheriting(state: AccountState, definition: ContainerDefinition): ContainerDefinition {
  if (definition.model !== undefined) return definition;
  const { accountHistoryMinutes: _, ...own } = definition;
  return {
    ...own,
    ...(state.historyMinutes ? { accountHistoryMinutes: state.historyMinutes } : {}),
    ...(own.others.fullTextPolicy !== undefined && { followsTextSpecs: true }),
  };
}

export function changeHistory(state: AccountState, historyMinutes: number): Decision<undefined> {
  const put = Object.values(state.containers)
    .filter(({ definition }) => definition.model === undefined)
    .map((record) => ({
      ...record,
      definition: inheriting({ ...state, historyMinutes }, record.definition),
    }));
  return { change: { ...step(state), fields: { historyMinutes }, containers: { put } }, result: undefined };
}
