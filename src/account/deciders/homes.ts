/** The home regions that users have given to databases and containers. terms.ts puts them into effect. */
import type { NamedHome } from '../failover-report.ts';
import { isHiddenDatabase } from '../probe-container.ts';
import type { AccountState, ContainerRecord } from '../state.ts';

/** How long a planned move waits for long requests, in each of its two notices. */
export const HOME_NOTICE_MS = 20_000;

/** Clients write neither to a hidden container nor to a global secondary index. */
export function mayHaveHome({ databaseRid, definition }: ContainerRecord): boolean {
  return !isHiddenDatabase(databaseRid) && definition.secondaryIndex === undefined;
}

/** The container's own home, or else that of its database. */
export function homeOf(state: Pick<AccountState, 'databases'>, record: ContainerRecord): string | undefined {
  return mayHaveHome(record) ? (record.home ?? state.databases[record.databaseRid]?.home) : undefined;
}

/** The homes of databases, and then those of containers. */
export function namedHomes({ databases, containers }: AccountState): NamedHome[] {
  const ofDatabases = Object.values(databases).flatMap(({ id, home }) =>
    home === undefined ? [] : { database: id, region: home },
  );
  const ofContainers = Object.values(containers)
    .filter(mayHaveHome)
    .flatMap(({ databaseRid, definition, home }) =>
      home === undefined
        ? []
        : { database: databases[databaseRid]?.id ?? '', container: definition.id, region: home },
    );
  return [...ofDatabases, ...ofContainers];
}
