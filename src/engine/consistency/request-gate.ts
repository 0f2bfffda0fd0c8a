/**
 * What stands between a request and its partition: the consistency demand, the session token, the write role.
 */
import {
  type AccountState,
  type ConsistencyLevel,
  type ContainerRecord,
  familyOf,
  isStronger,
  type PartitionRecord,
} from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import {
  formatSessionToken,
  type Origin,
  parseSessionTokens,
  tokenVersion,
  type VersionVector,
} from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { RequestContext, ResultHead } from '../engine.ts';

/** @throws DatabaseError `BadRequest` when the request asks for more than the account promises. */
export function checkConsistency(state: AccountState, asked: ConsistencyLevel | undefined): void {
  if (asked === undefined) return;
  if (isStronger(asked, state.consistency.level)) {
    throw new DatabaseError(
      'BadRequest',
      `ConsistencyLevel ${asked} specified in the request is invalid when service is configured with ` +
        `consistency level ${state.consistency.level}. ` +
        'Ensure the request consistency level is not stronger than the service consistency level.',
    );
  }
}

/**
 * @throws DatabaseError `BadRequest` (substatus 1024) when the caller means another incarnation of the
 * container.
 */
export function checkIntendedContainer(
  handle: Pick<ContainerHandle, 'record'>,
  context: RequestContext,
): void {
  const intended = context.intendedContainerRid;
  if (intended !== undefined && intended !== handle.record.rid) {
    throw new DatabaseError(
      'IntendedContainerMismatch',
      `The container is not the one with rid '${intended}' that the request is meant for.`,
    );
  }
}

/** A read as it is to be served: below Session its token demands nothing, and so is left out. */
export function atItsLevel<R extends RequestContext>(state: AccountState, read: R): R {
  if (read.sessionToken === undefined) return read;
  const level = read.consistency ?? state.consistency.level;
  return level === 'Eventual' || level === 'ConsistentPrefix' ? { ...read, sessionToken: undefined } : read;
}

/** What the session token of a request demands of a partition. */
export function sessionDemand(record: PartitionRecord, context: RequestContext): VersionVector | undefined {
  if (context.sessionToken === undefined || context.sessionToken === '') return undefined;
  return parseSessionTokens(context.sessionToken, [record.id, ...record.parents]);
}

/**
 * Regions worth asking for what `vector` lacks of `demand`: the homes of the missing writes first, then the
 * write region.
 */
export function regionsThatLead(
  state: AccountState,
  self: string,
  vector: VersionVector,
  demand: VersionVector,
): string[] {
  const missing = new Set<Origin>();
  for (const [origin, n] of demand.entries()) if (n > vector.get(origin)) missing.add(origin);
  const homes = state.regions.filter((region) => missing.has(region.origin));
  const others = state.regions.filter((region) => !missing.has(region.origin));
  return [...homes, ...others].map((region) => region.name).filter((name) => name !== self);
}

/** States are immutable, and every answer needs the origins of the present one. */
const knownOrigins = new WeakMap<AccountState, readonly Origin[]>();

/** Every origin that ever was, in rising order: a session token lists them all. */
export function originsOf(state: AccountState): readonly Origin[] {
  let origins = knownOrigins.get(state);
  if (origins === undefined) {
    const all = [...state.regions.map((region) => region.origin), ...state.retiredOrigins];
    origins = all.sort((a, b) => a - b);
    knownOrigins.set(state, origins);
  }
  return origins;
}

/** Tells a container from earlier ones of its name: partition numbers only rise. */
export function generationOf({ partitions: [first] }: ContainerRecord): number {
  assert(first !== undefined, 'a container has a partition');
  return familyOf(first) + 1;
}

export function sessionTokenOf(
  state: AccountState,
  container: ContainerRecord,
  rangeId: string,
  vector: VersionVector,
): string {
  const version = tokenVersion(generationOf(container), state.epoch);
  return formatSessionToken(rangeId, { version, vector }, originsOf(state));
}

/** The writes of a group are answered with one token, and so are all reads until the next group. */
const lastTokens = new WeakMap<PartitionReader, { epoch: number; lsn: number; token: string }>();

function presentToken(
  state: AccountState,
  container: ContainerRecord,
  record: PartitionRecord,
  partition: PartitionReader,
): string {
  const lsn = partition.durableLsn;
  const last = lastTokens.get(partition);
  if (last?.lsn === lsn && last.epoch === state.epoch) return last.token;
  const token = sessionTokenOf(state, container, record.id, partition.vector);
  lastTokens.set(partition, { epoch: state.epoch, lsn, token });
  return token;
}

export function headOf(
  state: AccountState,
  handle: ContainerHandle,
  record: PartitionRecord,
  partition: PartitionReader,
  charge: number,
  basedOn: number = partition.durableLsn,
): ResultHead {
  return {
    containerRid: handle.record.rid,
    containerPath: handle.path,
    rangeId: record.id,
    sessionToken: presentToken(state, handle.record, record, partition),
    lsn: partition.durableLsn,
    basedOn,
    charge,
    usage: { itemCount: partition.applied.itemCount, itemBytes: partition.applied.itemBytes },
  };
}
