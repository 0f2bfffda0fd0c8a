/**
 * A restore into a running account fills each container in a hidden database, and then publishes all of them
 * in one step. So no client sees a container that lacks items.
 */
import { DatabaseError } from '../../errors/index.ts';
import { databaseRid, RID_NUMBER_MAX } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { ContainerRecord, Home } from '../state.ts';
import { type Decision, find, stamp, step } from './decision.ts';
import { endNames } from './former-names.ts';

/** Users cannot create an id that contains '#'. A staged container's id in this database is its rid. */
export const STAGING_DATABASE = { id: '#restoring', rid: databaseRid(RID_NUMBER_MAX - 2) } as const;

export interface RestoreCommand {
  readonly kind: 'publishRestored' | 'discardRestored';
  readonly rids: readonly string[];
  readonly timeMs: number;
  /** The homes that take effect with the publication, by the rid of a container or of its database. */
  readonly homes?: Readonly<Record<string, Home>> | undefined;
  /** The region that has all restored items, and so is the only one that a home has to wait for. */
  readonly loadedIn?: string | undefined;
}

/** The containers of a database, and those that a restore is filling for it. */
export function withStaged(view: AccountView, rid: string): ContainerRecord[] {
  const staged = view.containersOf(STAGING_DATABASE.rid).filter((one) => one.staged?.databaseRid === rid);
  return [...view.containersOf(rid), ...staged];
}

/** Turns the creation of a container into its staging. */
export function staging({ change, result: created }: Decision<ContainerRecord>): Decision<ContainerRecord> {
  const { rid, definition, etag, ts } = created;
  // No item may expire before the restore has counted them, and a prepared key would refuse old duplicates.
  const { defaultTtl: _, model, ...rest } = definition;
  const uniqueKeys = model?.uniqueKeys?.filter(({ isPrepared }) => !isPrepared);
  const result: ContainerRecord = {
    ...created,
    databaseRid: STAGING_DATABASE.rid,
    definition: {
      ...rest,
      id: rid,
      ...(model && { model: { ...model, ...(uniqueKeys && { uniqueKeys }) } }),
    },
    staged: { databaseRid: created.databaseRid, definition },
  };
  const databases = [...(change.databases?.put ?? []), { ...STAGING_DATABASE, etag, ts, containersMade: 0 }];
  return { change: { ...change, databases: { put: databases }, containers: { put: [result] } }, result };
}

/** @throws DatabaseError `NotFound` for a container that is not staged, and `Conflict` for a taken name. */
export function decideRestore(view: AccountView, command: RestoreCommand): Decision<undefined> {
  const { state } = view;
  const all = view.containersOf(STAGING_DATABASE.rid);
  const records = all.filter(({ rid }) => command.rids.includes(rid));
  if (records.length === 0 || records.length < command.rids.length)
    throw new DatabaseError('NotFound', 'The restore has been given up.');
  const edits: Partial<AccountChange> =
    command.kind === 'discardRestored'
      ? endNames(view, command.rids, undefined)
      : { containers: { put: records.map((record) => published(view, record, command)) } };
  const put = Object.entries(command.homes ?? {}).flatMap(([rid, home]) =>
    Object.hasOwn(state.databases, rid) ? { ...find(state.databases, rid), home } : [],
  );
  const databases = { put, removed: records.length === all.length ? [STAGING_DATABASE.rid] : [] };
  return { change: { ...step(state), ...edits, databases }, result: undefined };
}

function published(view: AccountView, record: ContainerRecord, command: RestoreCommand): ContainerRecord {
  const { staged, ...rest } = record;
  const { databaseRid: rid, definition } = staged ?? record;
  if (!Object.hasOwn(view.state.databases, rid))
    throw new DatabaseError('Conflict', 'The database was deleted during the restore.');
  const name = `${find(view.state.databases, rid).id}/${definition.id}`;
  if (view.containersOf(rid).some((other) => other.definition.id === definition.id))
    throw new DatabaseError('Conflict', `The container ${name} was created during the restore.`);
  const [home, region] = [command.homes?.[record.rid], command.loadedIn];
  // `withTerms` passes this term on to the container's home, or drops it if there is none.
  const term = region && ({ region, ...step(view.state), predecessors: [region], isFirst: true } as const);
  return {
    ...rest,
    ...stamp(view.state, command),
    databaseRid: rid,
    definition,
    ...(home !== undefined && { home }),
    ...(term && { term }),
  };
}
