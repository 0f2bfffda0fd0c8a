/** The home regions that users have given to databases and containers. terms.ts puts them into effect. */
import type { NamedHome } from '../failover-report.ts';
import { isHiddenDatabase } from '../probe-container.ts';
import type { AccountState, ContainerRecord, Home } from '../state.ts';

/** A database or container that keeps every write local. */
export type NamedMerge = Omit<NamedHome, 'region'> & { readonly merge: true };

/** How long a planned move waits for long requests, in each of its two notices. */
export const HOME_NOTICE_MS = 20_000;

/** Clients write neither to a hidden container nor to a global secondary index. */
export function mayHaveHome({ databaseRid, definition }: ContainerRecord): boolean {
  return !isHiddenDatabase(databaseRid) && definition.secondaryIndex === undefined;
}

/** The container's own home region, or else that of its database. */
export function homeOf(state: Pick<AccountState, 'databases'>, record: ContainerRecord): string | undefined {
  return choiceOf(state, record) || undefined;
}

/** Whether the user has chosen that all writes of the container are local, also those with a condition. */
export function mergesAll(state: Pick<AccountState, 'databases'>, record: ContainerRecord): boolean {
  return choiceOf(state, record) === false;
}

function choiceOf({ databases }: Pick<AccountState, 'databases'>, record: ContainerRecord): Home | undefined {
  return mayHaveHome(record) ? (record.home ?? databases[record.databaseRid]?.home) : undefined;
}

export function namedHomes(state: AccountState): NamedHome[] {
  return namedChoices(state).filter((choice) => 'region' in choice);
}

/** What users have chosen for databases, and then for containers. */
export function namedChoices({ databases, containers }: AccountState): (NamedHome | NamedMerge)[] {
  const named = (owner: Omit<NamedHome, 'region'>, home: Home | undefined) =>
    home === undefined
      ? []
      : [{ ...owner, ...(home === false ? { merge: true as const } : { region: home }) }];
  const ofDatabases = Object.values(databases).flatMap(({ id, home }) => named({ database: id }, home));
  const ofContainers = Object.values(containers)
    .filter(mayHaveHome)
    .flatMap(({ databaseRid, definition, home }) =>
      named({ database: databases[databaseRid]?.id ?? '', container: definition.id }, home),
    );
  return [...ofDatabases, ...ofContainers];
}
