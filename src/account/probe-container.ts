/** The consistency prober's container. It replicates like any other, and is hidden from users. */
import { containerRid, databaseRid, normalizeContainer, RID_NUMBER_MAX } from '../resource/index.ts';
import { type Decision, nameTaken, stamp, step } from './commands/decision.ts';
import type { AccountState, ContainerRecord } from './state.ts';

/** Users cannot create an id that contains '#'. */
export const PROBE_PATH = { database: '#probes', container: '#probes' } as const;
/** The highest number, so that the rids of users' databases do not depend on when probing began. */
export const PROBE_DATABASE_RID = databaseRid(RID_NUMBER_MAX);
export const PROBE_CONTAINER_RID = containerRid(PROBE_DATABASE_RID, 1);

/** All containers except the prober's. */
export function userContainers({ containers }: AccountState): ContainerRecord[] {
  return Object.values(containers).filter(({ rid }) => rid !== PROBE_CONTAINER_RID);
}

/** Creates the database and its container, without an offer. @throws DatabaseError `Conflict` */
export function createProbeContainer(state: AccountState, command: { timeMs: number }): Decision<undefined> {
  if (PROBE_CONTAINER_RID in state.containers) throw nameTaken();
  const version = stamp(state, command);
  const definition = normalizeContainer({ id: 'probes', partitionKey: { paths: ['/origin'] } });
  const container: ContainerRecord = {
    databaseRid: PROBE_DATABASE_RID,
    rid: PROBE_CONTAINER_RID,
    ...version,
    definition: { ...definition, id: PROBE_PATH.container },
    partitions: [{ id: '0', number: state.next.partition, range: { min: '', max: 'FF' }, parents: [] }],
  };
  const change = {
    ...step(state),
    fields: { next: { ...state.next, partition: state.next.partition + 1 } },
    databases: { put: [{ id: PROBE_PATH.database, rid: PROBE_DATABASE_RID, ...version, containersMade: 1 }] },
    containers: { put: [container] },
  };
  return { change, result: undefined };
}
