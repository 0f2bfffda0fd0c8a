import { assert } from '../../base/index.ts';
import type {
  AccessRecord,
  AccountState,
  ContainerRecord,
  DatabaseRecord,
  OfferRecord,
  PastStep,
  ScriptRecord,
  ShardRecord,
} from '../state.ts';
import { noteEdits } from './edited-records.ts';

/** The records of one kind that a change wrote, and the rids of those that it removed. */
export interface Edits<T extends { readonly rid: string }> {
  readonly put?: readonly T[];
  readonly removed?: readonly string[];
}

/**
 * What one command changed: the step from one revision to the next. The directory logs and replicates this
 * rather than the command, so that a later release with other rules still replays the same history.
 */
export interface AccountChange {
  /** The revision of the resulting state. */
  readonly revision: number;
  /** When it was logged, in Unix milliseconds; the oldest stored changes lack it. */
  readonly atMs?: number | undefined;
  readonly fields?: Partial<
    Pick<
      AccountState,
      | 'epoch'
      | 'features'
      | 'regions'
      | 'retiredOrigins'
      | 'next'
      | 'quorum'
      | 'consistency'
      | 'topology'
      | 'rateLimit'
      | 'serverless'
      | 'burstCapacity'
      | 'totalThroughputLimit'
      | 'historyMinutes'
      | 'restoreWindow'
      | 'handover'
      | 'writerTerms'
      | 'fencing'
      | 'serial'
      | 'absent'
      | 'takeoverEpochs'
      | 'homeChange'
      | 'homeNotice'
      | 'security'
      | 'geoFences'
      | 'wiped'
      | 'multipleWriteRegions'
      | 'shards'
      | 'move'
      | 'moves'
      | 'balancing'
      | 'keepers'
      | 'shardGoal'
      | 'retiredShards'
      | 'restoredShards'
      | 'failovers'
      | 'lastNameEndMs'
      | 'purged'
      | 'droppedDatabases'
      | 'automaticFailover'
      | 'perPartitionFailover'
    >
  >;
  /** The shards that changed or were added, by number. Only a removal has `fields.shards` instead. */
  readonly shards?: Readonly<Record<number, ShardRecord>>;
  readonly databases?: Edits<DatabaseRecord>;
  readonly containers?: Edits<ContainerRecord>;
  readonly offers?: Edits<OfferRecord>;
  readonly scripts?: Edits<ScriptRecord>;
  readonly access?: Edits<AccessRecord>;
  readonly past?: Edits<PastStep>;
}

/**
 * The state after `changes`, which must continue `state` without gaps. `state` itself does not change, and
 * untouched parts are shared. Each table of records is copied at most once, however many changes there are.
 */
export function withChanges(state: AccountState, changes: readonly AccountChange[]): AccountState {
  let next = { ...state };
  const copied = new Set<object>();
  const edit = <T extends { readonly rid: string }>(
    records: Readonly<Record<string, T>>,
    edits?: Edits<T>,
  ) => {
    const edited = withEdits(records, edits, copied.has(records));
    if (edited !== records) copied.add(edited);
    return edited;
  };
  for (const change of changes) {
    assert(change.revision === next.revision + 1, 'the revisions of changes have no gaps');
    next = {
      ...next,
      ...change.fields,
      revision: change.revision,
      databases: edit(next.databases, change.databases),
      containers: edit(next.containers, change.containers),
      offers: edit(next.offers, change.offers),
      scripts: edit(next.scripts, change.scripts),
      ...(change.shards && { shards: Object.assign([...(next.shards ?? [])], change.shards) }),
      ...(change.access && { access: edit(next.access ?? {}, change.access) }),
      ...(change.past && { past: edit(next.past ?? {}, change.past) }),
    };
  }
  return next;
}

/** The table after the edits, which is a copy unless there are none or the caller `ownsTable`. */
export function withEdits<T extends { readonly rid: string }>(
  records: Readonly<Record<string, T>>,
  edits: Edits<T> | undefined,
  ownsTable = false,
): Readonly<Record<string, T>> {
  if (!edits?.put?.length && !edits?.removed?.length) return records;
  const copy: Record<string, T> = ownsTable ? records : copyOf(records);
  for (const record of edits.put ?? []) copy[record.rid] = record;
  for (const rid of edits.removed ?? []) delete copy[rid];
  noteEdits(records, copy, [...(edits.put ?? []).map(({ rid }) => rid), ...(edits.removed ?? [])]);
  return copy;
}

/**
 * Equivalent to a spread, in less than half the time. With thousands of containers this loop dominates a
 * command (about 0.1 ms for 2,000 records). All keys are rids, so none is special.
 */
function copyOf<T>(records: Readonly<Record<string, T>>): Record<string, T> {
  const copy: Record<string, T> = {};
  for (const rid in records) copy[rid] = records[rid] as T;
  return copy;
}
