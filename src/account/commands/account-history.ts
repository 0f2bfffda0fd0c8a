/**
 * The account's switch for the change feed of all versions and deletes.
 *
 * `historyMinutes` is how long every NoSQL container keeps the former versions of its items for that feed.
 * The setting is copied into each container's definition. Containers of other APIs, which have a `model`, do
 * not inherit it.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { ContainerDefinition } from '../../resource/index.ts';
import { clusterVersionOf } from '../cluster-version.ts';
import type { AccountState } from '../state.ts';
import { type Decision, step } from './decision.ts';

/** A node of an earlier version would neither keep the history, nor analyze a text as its policy says. */
const INHERITING_VERSION = 2;

/** A definition with what it takes from the account. Every node then finds that in the definition alone. */
export function inheriting(state: AccountState, definition: ContainerDefinition): ContainerDefinition {
  if (definition.model !== undefined || clusterVersionOf(state) < INHERITING_VERSION) return definition;
  const { accountHistoryMinutes: _, ...own } = definition;
  return {
    ...own,
    ...(state.historyMinutes ? { accountHistoryMinutes: state.historyMinutes } : {}),
    ...(own.others.fullTextPolicy !== undefined && { followsTextSpecs: true }),
  };
}

/** @throws DatabaseError `Conflict` during an upgrade. */
export function changeHistory(state: AccountState, historyMinutes: number): Decision<undefined> {
  if (clusterVersionOf(state) < INHERITING_VERSION)
    throw new DatabaseError(
      'Conflict',
      'The account can keep all versions once every node has been upgraded.',
    );
  const put = Object.values(state.containers)
    .filter(({ definition }) => definition.model === undefined)
    .map((record) => ({
      ...record,
      definition: inheriting({ ...state, historyMinutes }, record.definition),
    }));
  return { change: { ...step(state), fields: { historyMinutes }, containers: { put } }, result: undefined };
}
