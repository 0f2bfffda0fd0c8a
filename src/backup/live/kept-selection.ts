/** Finds a database or a container in the account's own restore window; see account/restore-window.ts. */
import {
  type AccountState,
  type ContainerRecord,
  type DatabaseRecord,
  type Definitions,
  isHiddenDatabase,
  oldestRestorableMs,
  type PastContainer,
  type Period,
  periodsOf,
} from '../../account/index.ts';
import type { RestoreOrder } from '../../api/protocol/index.ts';
import { BackupError } from '../backup-catalog.ts';
import { containersNamed, nameOf, sourcesAndIndexes } from './selection.ts';

export interface KeptSelection {
  /** The present account with the definitions of the moment, and only the containers to restore. */
  readonly state: AccountState;
  readonly database: DatabaseRecord;
  readonly indexes: readonly PastContainer[];
  readonly atMs: number;
  /** Whether the containers get all their writes, whatever the regions' clocks have dated them. */
  readonly isToEnd: boolean;
}

const iso = (ms: number) => new Date(ms).toISOString();

/** @throws BackupError if the window does not have what is ordered. */
export function selectKept(present: AccountState, order: RestoreOrder, nowMs: number): KeptSelection {
  const oldestMs = oldestRestorableMs(present, nowMs);
  if (oldestMs === undefined) throw new BackupError("the account's backupPolicy keeps nothing");
  if ((order.atMs ?? oldestMs) < oldestMs)
    throw new BackupError(`the account's backupPolicy keeps only the time since ${iso(oldestMs)}`);
  const databaseIn = ({ databases }: Definitions) =>
    Object.values(databases).find(({ id, rid }) => id === order.database && !isHiddenDatabase(rid));
  const find = (isWanted: (period: Period) => boolean) => {
    for (const period of periodsOf(present, oldestMs)) if (isWanted(period)) return period;
    return undefined;
  };
  const { atMs: wantedMs } = order;
  const period =
    wantedMs === undefined
      ? (find(({ definitions }) => containersNamed(definitions, order).length > 0) ??
        find(({ definitions }) => databaseIn(definitions) !== undefined))
      : find(({ first }) => first === undefined || first.atMs <= wantedMs);
  const database = period && databaseIn(period.definitions);
  const named = period ? containersNamed(period.definitions, order) : [];
  if (
    period === undefined ||
    database === undefined ||
    (order.container !== undefined && named.length === 0)
  ) {
    const when = wantedMs === undefined ? `since ${iso(oldestMs)}` : `at ${iso(wantedMs)}`;
    throw new BackupError(`the account had no ${nameOf(order)} ${when}`);
  }
  const { definitions, untilMs } = period;
  const { sources, indexes } = sourcesAndIndexes(definitions, named, order);
  const atMs = Math.min(wantedMs ?? untilMs - 1, Math.floor(nowMs));
  const { past = {}, restoreWindow: _, ...account } = present;
  const later = Object.values(past).filter((step) => step.atMs > atMs + 1);
  const endsThen = ({ rid }: PastContainer) =>
    present.containers[rid]?.dropped !== undefined &&
    !later.some(({ containers }) => containers?.put?.some((one) => one.rid === rid));
  const containers = Object.fromEntries(sources.map((one) => [one.rid, withPartitions(present, one)]));
  const isToEnd = atMs >= Math.floor(nowMs) || sources.every(endsThen);
  return { state: { ...account, ...definitions, containers }, database, indexes, atMs, isToEnd };
}

/** The partitions are the present ones, whose logs continue those from before splits and moves. */
function withPartitions({ containers }: AccountState, then: PastContainer): ContainerRecord {
  const present = containers[then.rid];
  if (present === undefined) throw new BackupError(`the container ${then.definition.id} was not kept`);
  const { dropped: _dropped, home: _home, ...record } = present;
  return { ...record, ...then };
}
