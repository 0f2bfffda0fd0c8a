/** Checks a request's consistency level and container, and reads and writes its session token. */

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
import type { RequestContext, ResultHead } from '../messages.ts';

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

/** The read without its session token, if its level is below Session. */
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
 * The regions to ask for the writes of `demand` that `vector` lacks: the origins of those writes first, then
 * the others by failover priority.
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

/** A cache: states are immutable, and every response needs the origins of the current one. */
const knownOrigins = new WeakMap<AccountState, readonly Origin[]>();

/** All current and retired origins, in ascending order: a session token lists them all. */
export function originsOf(state: AccountState): readonly Origin[] {
  let origins = knownOrigins.get(state);
  if (origins === undefined) {
    const all = [...state.regions.map((region) => region.origin), ...state.retiredOrigins];
    origins = all.sort((a, b) => a - b);
    knownOrigins.set(state, origins);
  }
  return origins;
}

/** Distinguishes a container from earlier ones of the same name, because partition numbers only rise. */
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

/** A cache: the session token changes only with each group commit, so all responses in between share it. */
const lastTokens = new WeakMap<PartitionReader, { epoch: number; lsn: number; token: string }>();

export function presentToken(
  state: AccountState,
  container: ContainerRecord,
  record: PartitionRecord,
  partition: PartitionReader,
): string {
  const lsn = partition.durable.lsn;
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
  basedOn: number = partition.durable.lsn,
): ResultHead {
  return {
    containerRid: handle.record.rid,
    containerPath: handle.path,
    rangeId: record.id,
    sessionToken: presentToken(state, handle.record, record, partition),
    lsn: partition.durable.lsn,
    basedOn,
    charge,
    usage: partition.applied.usage,
  };
}
