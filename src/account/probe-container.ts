/** The prober's containers, one in each shard. They replicate like any other, and are hidden from users. */
import { DatabaseError } from '../errors/index.ts';
import { containerRid, databaseRid, normalizeContainer, RID_NUMBER_MAX } from '../resource/index.ts';
import { type Decision, nameTaken, stamp, step } from './commands/decision.ts';
import { STAGING_DATABASE } from './commands/restores.ts';
import { DROPPED_DATABASE } from './dropped-containers.ts';
import { KEPT_DATABASE } from './restore-window.ts';
import type { AccountState, ContainerRecord } from './state.ts';

/** Users cannot create an id that contains '#'. */
export const PROBE_PATH = { database: '#probes', container: '#probes' } as const;
/** The highest number, so that the rids of users' databases do not depend on when probing began. */
export const PROBE_DATABASE_RID = databaseRid(RID_NUMBER_MAX);

/** Whether the container is one of the prober's. */
export function isProbeContainer(container: ContainerRecord | undefined): boolean {
  return container?.databaseRid === PROBE_DATABASE_RID;
}

/** Whether the database is the prober's, or that of the dropped, the kept or the staged containers. */
export function isHiddenDatabase(rid: string | undefined): boolean {
  return (
    rid === PROBE_DATABASE_RID ||
    rid === DROPPED_DATABASE.rid ||
    rid === KEPT_DATABASE.rid ||
    rid === STAGING_DATABASE.rid
  );
}

/** All containers except those of the hidden databases. */
export function userContainers({ containers }: AccountState): ContainerRecord[] {
  return Object.values(containers).filter(({ databaseRid }) => !isHiddenDatabase(databaseRid));
}

/** Creates the database and a shard's container, without an offer. @throws DatabaseError `Conflict` */
export function createProbeContainer(
  state: AccountState,
  command: { timeMs: number; shard?: number },
): Decision<undefined> {
  const { shard = 0 } = command;
  const others = Object.values(state.containers).filter(isProbeContainer);
  if (others.some(({ shards = [0] }) => shards.includes(shard))) throw nameTaken();
  if (shard >= (state.shards?.length ?? 1))
    throw new DatabaseError('Conflict', 'The shard has been removed.');
  const number = (state.databases[PROBE_DATABASE_RID]?.containersMade ?? 0) + 1;
  const version = stamp(state, command);
  const definition = normalizeContainer({ id: 'probes', partitionKey: { paths: ['/origin'] } });
  const container: ContainerRecord = {
    databaseRid: PROBE_DATABASE_RID,
    rid: containerRid(PROBE_DATABASE_RID, number),
    ...(shard > 0 && { shards: [shard] }),
    ...version,
    definition: { ...definition, id: `${PROBE_PATH.container}${number === 1 ? '' : number}` },
    partitions: [{ id: '0', number: state.next.partition, range: { min: '', max: 'FF' }, parents: [] }],
  };
  const change = {
    ...step(state),
    fields: { next: { ...state.next, partition: state.next.partition + 1 } },
    databases: {
      put: [{ id: PROBE_PATH.database, rid: PROBE_DATABASE_RID, ...version, containersMade: number }],
    },
    containers: { put: [container] },
  };
  return { change, result: undefined };
}
