/** Keeps what a change would destroy, and frees it when its time has passed. See restore-window.ts. */
import { isDeepStrictEqual } from 'node:util';
import type { AccountChange, Edits } from '../directory/account-change.ts';
import { isHiddenDatabase } from '../probe-container.ts';
import { KEPT_DATABASE, oldestRestorableMs, PAST_TABLES } from '../restore-window.ts';
import type {
  AccountState,
  ContainerRecord,
  DatabaseRecord,
  PastContainer,
  PastStep,
  Undoing,
} from '../state.ts';
import { type Decision, stamp, step } from './decision.ts';

/** Sets the length of the window, and frees what lies before it. A length of 0 frees everything. */
export interface RestoreWindowCommand {
  readonly kind: 'moveRestoreWindow';
  /** Undefined keeps the length. */
  readonly keepMs?: number | undefined;
  readonly timeMs: number;
}

export function moveRestoreWindow(state: AccountState, command: RestoreWindowCommand): Decision<undefined> {
  const { keepMs = state.restoreWindow?.keepMs ?? 0 } = command;
  const nowMs = Math.floor(command.timeMs);
  const sinceMs = Math.max(oldestRestorableMs(state, nowMs) ?? nowMs, nowMs - keepMs);
  const steps = Object.values(state.past ?? {});
  const firstKept = keepMs === 0 ? -1 : steps.findIndex(({ atMs }) => atMs > sinceMs);
  const forgotten = steps.splice(0, firstKept < 0 ? steps.length : firstKept);
  const needed = containersIn(steps);
  const kept = Object.values(state.containers).filter(({ databaseRid }) => databaseRid === KEPT_DATABASE.rid);
  const freed = kept.map(({ rid }) => rid).filter((rid) => !needed.has(rid));
  const change = {
    ...step(state),
    fields: { restoreWindow: { keepMs, sinceMs } },
    past: { removed: forgotten.map(({ rid }) => rid) },
    containers: { removed: freed },
    ...(freed.length > 0 && freed.length === kept.length && { databases: { removed: [KEPT_DATABASE.rid] } }),
  };
  return { change, result: undefined };
}

/** The rids of the containers that undoing these steps would bring back. */
function containersIn(steps: readonly PastStep[]): Set<string> {
  return new Set(steps.flatMap(({ containers }) => containers?.put ?? []).map(({ rid }) => rid));
}

/** Adds the step that undoes the change, and hides the containers that it would delete. */
export function keepingPast(state: AccountState, decision: Decision, nowMs: number): Decision {
  const { change } = decision;
  // Only a move of the window edits the past itself.
  if (!state.restoreWindow?.keepMs || change.past !== undefined) return decision;
  const added = stepUndoing(state, change, Math.floor(nowMs));
  return {
    ...decision,
    change: hidingDrops(state, added ? { ...change, past: { put: [added] } } : change, nowMs),
  };
}

function stepUndoing(state: AccountState, change: AccountChange, atMs: number): PastStep | undefined {
  const edits = {
    databases: undoing(state.databases, change.databases, shownDatabase),
    containers: undoing(state.containers, change.containers, shownContainer),
    offers: undoing(state.offers, change.offers, (record) => record),
    scripts: undoing(state.scripts, change.scripts, (record) => record),
    access: undoing(state.access ?? {}, change.access, (record) => record),
  };
  const edited = PAST_TABLES.filter((name) => edits[name] !== undefined);
  if (edited.length === 0) return undefined;
  return {
    rid: String(change.revision),
    atMs,
    ...Object.fromEntries(edited.map((name) => [name, edits[name]])),
  };
}

/** `shown` gives the part of a record that a restore needs, or undefined for a hidden one. */
function undoing<T extends { readonly rid: string }, S extends { readonly rid: string }>(
  table: Readonly<Record<string, T>>,
  edits: Edits<T> | undefined,
  shown: (record: T) => S | undefined,
): Undoing<S> | undefined {
  const after = new Map<string, S | undefined>(edits?.put?.map((record) => [record.rid, shown(record)]));
  for (const rid of edits?.removed ?? []) after.set(rid, undefined);
  const [put, removed] = [[] as S[], [] as string[]];
  for (const [rid, next] of after) {
    const old = table[rid] && shown(table[rid]);
    if (isDeepStrictEqual(old, next)) continue;
    if (old === undefined) removed.push(rid);
    else put.push(old);
  }
  return put.length + removed.length === 0 ? undefined : { put, removed };
}

function shownDatabase({ shard: _, ...record }: DatabaseRecord): DatabaseRecord | undefined {
  return isHiddenDatabase(record.rid) ? undefined : { ...record, containersMade: 0 };
}

function shownContainer(record: ContainerRecord): PastContainer | undefined {
  const { rid, databaseRid, etag, ts, definition, home } = record;
  if (isHiddenDatabase(databaseRid)) return undefined;
  return { rid, databaseRid, etag, ts, definition, ...(home !== undefined && { home }) };
}

/** A global secondary index is not kept, because a restore builds it again. */
function hidingDrops(state: AccountState, change: AccountChange, nowMs: number): AccountChange {
  const { put = [], removed = [] } = change.containers ?? {};
  if (removed.length === 0) return change;
  // A MongoDB collection is removed only after its change streams have ended, and so after its step.
  const needed = containersIn([...Object.values(state.past ?? {}), ...(change.past?.put ?? [])]);
  const kept = removed
    .flatMap((rid) => state.containers[rid] ?? [])
    .filter(({ rid, definition }) => needed.has(rid) && definition.secondaryIndex === undefined)
    .map(({ formerNames: _names, firstRid: _first, home: _home, ...record }) => ({
      ...record,
      databaseRid: KEPT_DATABASE.rid,
      definition: { ...record.definition, id: record.rid },
      dropped: record.dropped ?? { database: state.databases[record.databaseRid]?.id ?? '', keptUntilMs: 0 },
    }));
  if (kept.length === 0) return change;
  const hidden = state.databases[KEPT_DATABASE.rid]
    ? []
    : [{ ...KEPT_DATABASE, ...stamp(state, { timeMs: nowMs }), containersMade: 0 }];
  return {
    ...change,
    databases: { ...change.databases, put: [...(change.databases?.put ?? []), ...hidden] },
    containers: {
      put: [...put, ...kept],
      removed: removed.filter((rid) => !kept.some((one) => one.rid === rid)),
    },
  };
}
