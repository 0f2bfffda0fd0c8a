import {
  childRid,
  containerRid,
  initialRanges,
  RID_NUMBER_MAX,
  SCRIPTS_MAX,
  type ScriptDefinition,
} from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import { shardOf } from '../shards/shard-state.ts';
import type { ContainerRecord, PartitionRecord } from '../state.ts';
import type { Command } from './command.ts';
import { allot, type Decision, find, stamp, step } from './decision.ts';
import { findLive } from './former-names.ts';

/**
 * Replaces a container by an empty one with the same definition, offer and scripts. Logs and stores know a
 * container by its rid, so the regions drop the old data as for a deleted container.
 */
export function truncateContainer(
  view: AccountView,
  command: Extract<Command, { kind: 'truncateContainer' }>,
): Decision<ContainerRecord> {
  const { state } = view;
  const old = findLive(state, command.rid);
  const { databaseRid, definition, ts } = old;
  const database = find(state.databases, databaseRid);
  const containersMade = allot(database.containersMade + 1, RID_NUMBER_MAX);
  const rid = containerRid(databaseRid, containersMade);
  const offer = view.offerFor(old.rid);
  const partitions = initialRanges(definition.partitionKey, offer?.throughput).map(
    (range, index): PartitionRecord => ({
      id: String(index),
      number: state.next.partition + index,
      range,
      parents: [],
    }),
  );
  const result: ContainerRecord = {
    databaseRid,
    rid,
    etag: stamp(state, command).etag,
    ts,
    definition,
    partitions,
    firstRid: old.firstRid ?? old.rid,
    ...(old.home !== undefined && { home: old.home }),
    ...(state.shards && placedLike(old, partitions)),
  };
  const kinds = Object.keys(SCRIPTS_MAX) as ScriptDefinition['kind'][];
  const scripts = kinds.flatMap((kind) => view.scriptsOf(old.rid, kind));
  const copies = scripts.map((script, index) => ({
    ...script,
    containerRid: rid,
    rid: childRid(script.definition.kind, rid, state.next.script + index),
  }));
  const next = {
    ...state.next,
    partition: state.next.partition + partitions.length,
    script: state.next.script + copies.length,
  };
  const change = {
    ...step(state),
    fields: { next },
    databases: { put: [{ ...database, containersMade }] },
    containers: { removed: [old.rid], put: [result] },
    offers: { put: offer === undefined ? [] : [{ ...offer, resourceRid: rid }] },
    scripts: { removed: scripts.map((script) => script.rid), put: copies },
  };
  return { change, result };
}

/** Each new partition goes to the shard that has its first key now, and inherits a pin. */
function placedLike(
  old: ContainerRecord,
  partitions: readonly PartitionRecord[],
): Pick<ContainerRecord, 'shards' | 'placements'> {
  const places = partitions.map(({ range }) => {
    const holder = old.partitions.findLast((one) => one.range.min <= range.min) as PartitionRecord;
    const placement = [...holder.parents, holder.id].flatMap((id) => old.placements?.[id] ?? []).at(-1);
    return { shard: shardOf(old, holder), isPinned: placement?.isPinned === true };
  });
  return {
    shards: places.map(({ shard }) => shard),
    ...(old.placements && { placements: Object.fromEntries(places.entries()) }),
  };
}
