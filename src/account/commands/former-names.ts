/**
 * The commands that end the name of a container by a rename or a drop, and that delete a dropped container.
 *
 * A MongoDB change stream must deliver every write to a collection before it reports the rename or drop, but
 * other regions may still be writing under the old name. So the container keeps a *former name*, which lists
 * the regions that could write (`writers`). Each of them reports its last writes under that name, and is
 * `awaited` until then. A dropped collection stays in a hidden database meanwhile, and is *purged* later. See
 * also dropped-containers.ts.
 */
import { type HybridTime, type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { historyMinutes, SCRIPTS_MAX, type ScriptDefinition, traitsOf } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { AccountChange } from '../directory/account-change.ts';
import {
  DROPPED_DATABASE,
  DROPPED_KEEP_MS,
  DROPPED_KEEP_MS_MAX,
  isAmong,
  owesReport,
} from '../dropped-containers.ts';
import { shardOf, shardState, shardsOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, FormerName, Positions } from '../state.ts';
import { type Decision, find, stamp, step } from './decision.ts';

const SCRIPT_KINDS = Object.keys(SCRIPTS_MAX) as ScriptDefinition['kind'][];
const FORMER_NAMES_MAX = 128;
const PURGED_NAMES_MAX = 512;

/** What one shard of a region had durably when it learned that the name had ended. */
export interface NameReport {
  readonly containerRid: string;
  readonly untilMs: number;
  readonly origin: Origin;
  readonly writes: Positions;
  /** The time of the latest of these writes. */
  readonly lastTime?: HybridTime;
}

export type FormerNameCommand = { readonly timeMs: number } & (
  | ({ readonly kind: 'reportFormerName' } & NameReport)
  /** Ignores the containers that no longer exist. */
  | { readonly kind: 'reportFormerNames'; readonly reports: readonly NameReport[] }
  /** Defers the deletion, because a change stream has yet to read the container. */
  | { readonly kind: 'keepDropped'; readonly containerRid: string }
  /** Deletes the dropped containers whose time is up, or with `isUrgent` all. */
  | { readonly kind: 'purgeDropped'; readonly isUrgent: boolean }
);

type Edits = Pick<AccountChange, 'fields' | 'databases' | 'containers' | 'offers' | 'scripts'>;

/**
 * The edits that delete containers with their offers and scripts, and then rename one. Without `timeMs`, no
 * container is kept for its change streams.
 */
export function endNames(
  view: AccountView,
  rids: readonly string[],
  timeMs: number | undefined,
  renamed?: { readonly record: ContainerRecord; readonly id: string },
): Edits {
  const { state } = view;
  const isKept = ({ definition }: ContainerRecord) =>
    timeMs !== undefined &&
    traitsOf(definition.model).hasChangeStreams === true &&
    historyMinutes(definition) > 0;
  let lastMs = state.lastNameEndMs ?? 0;
  const withId = (record: ContainerRecord, id: string): ContainerRecord => {
    const definition = { ...record.definition, id };
    if (!isKept(record)) return { ...record, definition };
    lastMs = Math.max(Math.floor(timeMs ?? 0), lastMs + 1);
    return { ...record, definition, formerNames: withEndedName(state, record, lastMs) };
  };
  const deleted = rids.map((rid) => findLive(state, rid));
  const dropped = deleted.filter(isKept).map((record) => {
    const hidden = { ...withId(record, record.rid), databaseRid: DROPPED_DATABASE.rid };
    const { id: database } = find(state.databases, record.databaseRid);
    return { ...hidden, dropped: { database, keptUntilMs: lastMs + DROPPED_KEEP_MS } };
  });
  const put = renamed === undefined ? dropped : [...dropped, withId(renamed.record, renamed.id)];
  const isFirst = dropped.length > 0 && !Object.hasOwn(state.databases, DROPPED_DATABASE.rid);
  const scripts = rids.flatMap((rid) => SCRIPT_KINDS.flatMap((kind) => view.scriptsOf(rid, kind)));
  return {
    ...(put.some(isKept) && { fields: { lastNameEndMs: lastMs } }),
    ...(isFirst && {
      databases: { put: [{ ...DROPPED_DATABASE, ...stamp(state, { timeMs: lastMs }), containersMade: 0 }] },
    }),
    containers: {
      removed: deleted.filter((one) => !isKept(one)).map(({ rid }) => rid),
      ...(put.length > 0 && { put }),
    },
    offers: { removed: rids.flatMap((rid) => view.offerFor(rid)?.rid ?? []) },
    scripts: { removed: scripts.map(({ rid }) => rid) },
  };
}

/** Records that a MongoDB database was dropped, after the drops of its collections that `edits` make. */
export function endDatabase(
  state: AccountState,
  id: string,
  timeMs: number,
  edits: Edits,
): Pick<Edits, 'fields'> {
  const untilMs = Math.max(Math.floor(timeMs), (edits.fields?.lastNameEndMs ?? state.lastNameEndMs ?? 0) + 1);
  const droppedDatabases = [...(state.droppedDatabases ?? []), { id, untilMs }].slice(-PURGED_NAMES_MAX);
  return { fields: { lastNameEndMs: untilMs, droppedDatabases } };
}

/** @throws DatabaseError `NotFound`, also for a dropped container. */
export function findLive({ containers }: AccountState, rid: string): ContainerRecord {
  const record = find(containers, rid);
  if (record.dropped === undefined) return record;
  throw new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
}

function withEndedName(state: AccountState, record: ContainerRecord, untilMs: number): FormerName[] {
  const byShard = new Map(shardsOf(record).map((shard) => [shard, writersOf(shardState(state, shard, {}))]));
  const writers = [...new Set([...byShard.values()].flat())];
  const unwritten = writers.flatMap((origin) => {
    const others = record.partitions.filter((one) => !byShard.get(shardOf(record, one))?.includes(origin));
    return others.length === 0 ? [] : [[origin, others.map(({ id }) => id)] as const];
  });
  const ended = {
    id: record.definition.id,
    untilMs,
    writers,
    awaited: writers,
    writes: {},
    lastTime: 0,
    ...(unwritten.length > 0 && { unwritten: Object.fromEntries(unwritten) }),
  };
  return [...(record.formerNames ?? []), ended].slice(-FORMER_NAMES_MAX);
}

function writersOf({ regions, multipleWriteRegions }: AccountState): Origin[] {
  return (multipleWriteRegions ? regions : regions.slice(0, 1))
    .filter(({ phase, isInterrupted }) => phase === undefined || phase === 'leaving' || isInterrupted)
    .map(({ origin }) => origin);
}

/** When a dropped container is due for deletion. It waits longer for a region that has not reported. */
export function purgeTimeOf({ dropped, formerNames = [] }: ContainerRecord): number {
  const last = formerNames.at(-1);
  if (dropped === undefined || last === undefined) return Infinity;
  const latestMs = last.untilMs + DROPPED_KEEP_MS_MAX;
  return last.awaited.length > 0 ? latestMs : Math.min(dropped.keptUntilMs, latestMs);
}

export function decideFormerName(view: AccountView, command: FormerNameCommand): Decision<undefined> {
  const { state } = view;
  if (command.kind === 'purgeDropped') return { change: purge(view, command), result: undefined };
  const records = new Map<string, ContainerRecord>();
  const isBatch = command.kind === 'reportFormerNames';
  for (const one of isBatch ? command.reports : [command]) {
    const rid = one.containerRid;
    if (isBatch && !Object.hasOwn(state.containers, rid)) continue;
    const old = records.get(rid) ?? find(state.containers, rid);
    const { dropped, formerNames = [] } = old;
    const keptUntilMs = Math.max(dropped?.keptUntilMs ?? 0, Math.floor(command.timeMs) + DROPPED_KEEP_MS);
    records.set(rid, {
      ...old,
      ...(dropped && { dropped: { ...dropped, keptUntilMs } }),
      formerNames: formerNames.map((name) =>
        'untilMs' in one && one.untilMs === name.untilMs ? reported(old, name, one) : name,
      ),
    });
  }
  return { change: { ...step(state), containers: { put: [...records.values()] } }, result: undefined };
}

/**
 * Adds a report to a former name. Only the reporter's own writes count, and those of origins that do not
 * report: it may already have writes that another region made under the next name.
 */
function reported({ partitions }: ContainerRecord, name: FormerName, report: NameReport): FormerName {
  if (!name.awaited.includes(report.origin)) return name;
  const writes = { ...name.writes };
  const ids = [...(name.reported?.[report.origin] ?? [])];
  for (const [id, entries] of Object.entries(report.writes)) {
    const descendant = partitions.find((one) => isAmong([id], one) && owesReport(name, report.origin, one));
    if (descendant === undefined) continue;
    const isCounted = ([origin]: (typeof entries)[number]) =>
      origin === report.origin ||
      !name.writers.includes(origin) ||
      isAmong(name.unwritten?.[origin], descendant);
    const vector = new VersionVector(writes[id] ?? []);
    vector.join(new VersionVector(entries.filter(isCounted)));
    writes[id] = [...vector.entries()];
    ids.push(id);
  }
  const time = name.lastTime !== undefined && {
    lastTime: Math.max(name.lastTime, report.lastTime ?? Number.MAX_SAFE_INTEGER),
  };
  const partial = { ...name, ...time, writes, reported: { ...name.reported, [report.origin]: ids } };
  if (partitions.some((one) => owesReport(partial, report.origin, one))) return partial;
  const awaited = name.awaited.filter((origin) => origin !== report.origin);
  const { reported: _, ...whole } = name;
  return { ...(awaited.length === 0 ? whole : name), ...time, writes, awaited };
}

function purge(
  view: AccountView,
  { timeMs, isUrgent }: Extract<FormerNameCommand, { kind: 'purgeDropped' }>,
): AccountChange {
  const { state } = view;
  const all = view.containersOf(DROPPED_DATABASE.rid);
  const due = all.filter((record) => isUrgent || purgeTimeOf(record) <= timeMs);
  if (due.length === 0) throw new DatabaseError('Conflict', 'No dropped container is due for deletion.');
  const added = due.flatMap(({ rid, dropped, formerNames = [] }) =>
    formerNames.map(({ id, untilMs, awaited, writes, lastTime }, at) => ({
      rid,
      database: dropped?.database ?? '',
      id,
      untilMs,
      ...(at === formerNames.length - 1 && awaited.length === 0 && { writes }),
      ...(lastTime !== undefined && { lastTime }),
      ...(dropped?.isView && { isView: dropped.isView }),
    })),
  );
  const known = [...(state.purged?.names ?? []), ...added].sort((a, b) => a.untilMs - b.untilMs);
  const names = known.slice(-PURGED_NAMES_MAX);
  const forgottenMs = Math.max(state.purged?.forgottenMs ?? 0, known.at(-1 - names.length)?.untilMs ?? 0);
  return {
    ...step(state),
    fields: { purged: { names, forgottenMs } },
    containers: { removed: due.map(({ rid }) => rid) },
    ...(due.length === all.length && { databases: { removed: [DROPPED_DATABASE.rid] } }),
  };
}
