/**
 * Finds the containers whose items one change of the account has deleted, so that a restore can offer the
 * moment before. A dropped MongoDB collection counts although its record stays, hidden, for change streams. A
 * truncation replaces a container by one with a new rid and the same `firstRid`.
 */
import type { AccountChange } from './directory/account-change.ts';
import { isHiddenDatabase } from './probe-container.ts';
import type { AccountState } from './state.ts';

/** A container whose items a change has deleted. */
export interface ContainerDrop {
  readonly database: string;
  readonly container: string;
  readonly rid: string;
  /** `truncate` leaves an empty container of that name. `database` deletes the whole database. */
  readonly cause: 'drop' | 'truncate' | 'database';
}

/** The containers of users that `change` deletes from `before`. */
export function dropsBy(before: AccountState, { containers, databases }: AccountChange): ContainerDrop[] {
  const { put = [], removed = [] } = containers ?? {};
  const hidden = put.filter(({ dropped }) => dropped !== undefined).map(({ rid }) => rid);
  return [...removed, ...hidden].flatMap((rid): ContainerDrop[] => {
    const record = before.containers[rid];
    const database = before.databases[record?.databaseRid ?? ''];
    if (record === undefined || database === undefined || isHiddenDatabase(database.rid)) return [];
    const isTruncated = put.some(({ firstRid }) => firstRid === (record.firstRid ?? rid));
    const isWithDatabase = databases?.removed?.includes(database.rid) === true;
    const cause = isTruncated ? 'truncate' : isWithDatabase ? 'database' : 'drop';
    return [{ database: database.id, container: record.definition.id, rid, cause }];
  });
}
