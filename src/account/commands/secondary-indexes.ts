/**
 * The account's rules for global secondary indexes.
 *
 * Such an index is a container of its own, which a background *builder* fills from the change feed of its
 * *source* container. The index names its source in `secondaryIndex`, and the source lists its indexes in
 * `indexedBy`.
 */

import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type ContainerDefinition, ttlPathOf } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { servingRegions } from '../topology/region-roles.ts';
import type { Command } from './command.ts';
import { type Decision, find, step } from './decision.ts';

const INDEXES_MAX = 5;
/** A builder reports at least this often, also if nothing has changed. */
export const INDEX_HEARTBEAT_MS = 30_000;
/** A builder that has not reported for this long counts as down. */
const SILENCE_MS_MAX = INDEX_HEARTBEAT_MS + 10_000;

const refuse = (message: string): DatabaseError => new DatabaseError('BadRequest', message);

/** A new container, and its source if it is an index. Each of the two then names the other. */
export function withSource(
  view: AccountView,
  created: ContainerRecord,
): [ContainerRecord, ...ContainerRecord[]] {
  const { id, secondaryIndex } = created.definition;
  if (secondaryIndex === undefined) return [created];
  const { sourceId } = secondaryIndex;
  const source = view.containersOf(created.databaseRid).find(({ definition }) => definition.id === sourceId);
  if (source === undefined || (secondaryIndex.sourceRid ?? source.rid) !== source.rid)
    throw refuse(`The source container '${sourceId}' does not exist in this database, or has another rid.`);
  const { model, others, indexedBy = [] } = source.definition;
  if (model !== undefined || source.definition.secondaryIndex || others.clientEncryptionPolicy)
    throw refuse('The source must be a container of the NoSQL API that is neither encrypted nor an index.');
  if (indexedBy.length >= INDEXES_MAX)
    throw refuse(`A container has at most ${INDEXES_MAX} global secondary indexes.`);
  return [
    redefined(created, { secondaryIndex: { ...secondaryIndex, sourceRid: source.rid } }),
    redefined(source, { indexedBy: [...indexedBy, { id, rid: created.rid }] }),
  ];
}

/** The source of a container that is being deleted, if it is an index. */
export function withoutIndex(state: AccountState, { rid, definition }: ContainerRecord): ContainerRecord[] {
  const ids = definition.indexedBy?.map(({ id }) => id).join(', ');
  if (ids) throw refuse(`Delete the container's global secondary indexes first: ${ids}.`);
  const source = sourceOf(state, definition);
  const indexedBy = source?.definition.indexedBy?.filter((index) => index.rid !== rid) ?? [];
  return source === undefined ? [] : [redefined(source, { indexedBy })];
}

export function sourceOf(state: AccountState, definition: ContainerDefinition): ContainerRecord | undefined {
  const rid = definition.secondaryIndex?.sourceRid;
  return rid === undefined ? undefined : state.containers[rid];
}

function redefined(record: ContainerRecord, fields: Partial<ContainerDefinition>): ContainerRecord {
  return { ...record, definition: { ...record.definition, ...fields } };
}

/** Keeps the container's etag: progress is no change of its definition. */
export function reportOnIndex(
  state: AccountState,
  report: Extract<Command, { kind: 'reportIndexBuild' | 'reportIndexGap' }>,
): Decision<undefined> {
  const record = find(state.containers, report.rid);
  const { gaps = [] } = record;
  const fields =
    report.kind === 'reportIndexBuild'
      ? { build: report.build }
      : { gaps: gaps.filter(({ region }) => region !== report.region).concat(report.gap ?? []) };
  const put = [{ ...record, ...fields }];
  return { change: { ...step(state), containers: { put } }, result: undefined };
}

/** The time to live of a container's partitions. Each region hides the expired rows of an index by itself. */
export function expiryOf({ definition, build, dropped }: ContainerRecord): {
  defaultTtl: number | undefined;
  ttlPath: string | undefined;
} {
  // A restore without expiry needs the items that were there at the drop.
  if (dropped !== undefined) return { defaultTtl: undefined, ttlPath: undefined };
  if (build?.expiresRows) return { defaultTtl: -1, ttlPath: undefined };
  return { defaultTtl: definition.defaultTtl, ttlPath: ttlPathOf(definition) };
}

/** Where and when a resource is read. Without a `region`, the lag is that of the region furthest behind. */
interface Reading {
  readonly state: AccountState;
  readonly nowMs: number;
  readonly region?: string;
}

function lagSecondsOf({ build, gaps = [], ts }: ContainerRecord, { state, nowMs, region }: Reading): number {
  const silentMs = nowMs - (build?.reportedMs ?? 1000 * ts);
  const builderMs = 1000 * (build?.lagSeconds ?? 0) + (silentMs > SILENCE_MS_MAX ? silentMs : 0);
  const serving = servingRegions(state).map(({ name }) => name);
  const felt = gaps.filter(
    (gap) =>
      gap.region === region || (serving.includes(gap.region) && (gap.affectsAll || region === undefined)),
  );
  return Math.floor(Math.max(builderMs, ...felt.map(({ sinceMs }) => nowMs - sinceMs)) / 1000);
}

/** What the resource of an index or of its source shows. Clients know the definition under two names. */
export function secondaryIndexFields(record: ContainerRecord, reading: Reading): JsonObject {
  const { definition, build } = record;
  const { secondaryIndex, indexedBy = [] } = definition;
  if (indexedBy.length > 0) return { materializedViews: indexedBy.map(({ id, rid }) => ({ id, _rid: rid })) };
  if (secondaryIndex === undefined) return {};
  const shown = {
    sourceCollectionRid: secondaryIndex.sourceRid ?? null,
    sourceCollectionId: secondaryIndex.sourceId,
    definition: secondaryIndex.query,
    status: build?.status ?? 'Initializing',
    progressPercent: build?.percent ?? 0,
    lagSeconds: lagSecondsOf(record, reading),
  };
  return { globalSecondaryIndexDefinition: shown, materializedViewDefinition: shown };
}
