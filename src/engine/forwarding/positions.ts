/** Lets a region reply only when it has applied what another region has decided on. */
import {
  type AccountState,
  type ContainerRecord,
  type Directory,
  isInShard,
  type PartitionRecord,
} from '../../account/index.ts';
import { parseSessionTokens, type VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionHost, PartitionReader } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { partitionOfKey } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { servingPartition, throughSplits } from '../catalog/region-partitions.ts';
import type { LevelGate } from '../consistency/level-gate.ts';
import { presentToken, sessionTokenOf } from '../consistency/request-gate.ts';
import { RETRY_SHARE } from '../links/deciders.ts';
import type { Place, Position } from '../links/questions.ts';
import { isRedirect } from '../requests/redirect.ts';

export interface PositionOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly gate: Pick<LevelGate, 'expedite' | 'noteOverdue'>;
  readonly containers: Containers;
  readonly operationTimeoutMs: number;
}

/** As long as replication lets an entry wait for its dependency. */
const OVERDUE_MS = 1_000;

/** What this shard has on disk of the places. Another region is going to wait for that. */
export function positionsOf(options: PositionOptions, places: readonly Place[]): Position[] {
  const { directory, host, gate } = options;
  gate.expedite();
  const positions = new Map<number, Position>();
  for (const place of places) {
    const container = directory.findContainer(place.path.database, place.path.container);
    if (container === undefined) continue;
    for (const record of recordsAt(container, place)) {
      const partition = servingPartition(host, record);
      if (partition === undefined) continue;
      const sessionToken =
        partition.number === record.number
          ? presentToken(directory.state, container, record, partition)
          : sessionTokenOf(directory.state, container, record.id, partition.vector);
      positions.set(record.number, { containerRid: container.rid, rangeId: record.id, sessionToken });
    }
  }
  return [...positions.values()];
}

export function recordsAt(container: ContainerRecord, { partitionKey }: Place): readonly PartitionRecord[] {
  return partitionKey ? [partitionOfKey(container, partitionKey)] : container.partitions;
}

/** The position's partition, or its children after a split. */
export function partitionsAt(
  { partitions }: ContainerRecord,
  { rangeId }: Pick<Position, 'rangeId'>,
): PartitionRecord[] {
  return partitions.filter(({ id, parents }) => id === rangeId || parents.includes(rangeId));
}

/** Waits until this shard has its part of the positions. False after `waitMs`, or if replication stalls. */
export async function reachPositions(
  options: PositionOptions,
  positions: readonly Position[],
  waitMs = options.operationTimeoutMs,
): Promise<boolean> {
  const endMs = options.runtime.monotonicMs() + waitMs;
  for (const position of positions) {
    try {
      if (!(await throughSplits(() => reach(options, position, endMs)))) return false;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      // A deleted container has nothing to wait for, and a partition moves only with all regions' writes.
      if (!isRedirect(error) && isHeld(options.directory.state, position)) return false;
    }
  }
  return true;
}

function isHeld(state: AccountState, position: Position): boolean {
  const container = state.containers[position.containerRid];
  if (container === undefined) return false;
  return partitionsAt(container, position).some((record) => isInShard(state, container, record));
}

/** A cache: the writes of one group commit have the same token. */
let last: { readonly token: string; readonly demand: VersionVector | undefined } | undefined;

function demandOf({ sessionToken, rangeId }: Position): VersionVector | undefined {
  if (last?.token !== sessionToken)
    last = { token: sessionToken, demand: parseSessionTokens(sessionToken, [rangeId]) };
  return last.demand;
}

async function reach(options: PositionOptions, position: Position, endMs: number): Promise<boolean> {
  const { runtime, directory, host, containers, operationTimeoutMs } = options;
  const container = directory.state.containers[position.containerRid];
  const demand = demandOf(position);
  if (container === undefined || demand === undefined) return true;
  for (const record of partitionsAt(container, position)) {
    if (!isInShard(directory.state, container, record)) continue;
    // A partition that serves no requests for a moment still receives writes.
    const partition =
      host.get(record.number) ?? (await containers.partition(containers.handle(container), record));
    while (!partition.vector.coversAll(demand)) {
      const before = partition.vector.meet(demand).total();
      const waitMs = Math.min(endMs - runtime.monotonicMs(), operationTimeoutMs * RETRY_SHARE);
      if (waitMs > 0) await coveredOrLate(options, partition, demand, waitMs);
      if (partition.vector.meet(demand).total() === before) return false;
    }
  }
  return true;
}

/** A slow link need not hold the request up: once the writes are overdue, all regions are asked for them. */
function coveredOrLate(
  { runtime, gate }: PositionOptions,
  partition: PartitionReader,
  demand: VersionVector,
  waitMs: number,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const covering = partition.durable.covering(demand);
    if (covering === undefined) return resolve();
    let cancel = runtime.after(Math.min(waitMs, OVERDUE_MS), () => {
      const lacking = [...demand.entries()].filter(([origin, n]) => partition.vector.get(origin) < n);
      if (waitMs >= OVERDUE_MS) gate.noteOverdue(lacking.map(([origin]) => origin));
      cancel = runtime.after(Math.max(0, waitMs - OVERDUE_MS), () => {
        covering.cancel();
        resolve();
      });
    });
    void covering.promise.then(resolve, reject).then(() => cancel());
  });
}

/** The request has had no effect. */
export function lacksWrites(region: string): DatabaseError {
  return new DatabaseError('ServiceUnavailable', `The region '${region}' lacks the client's earlier writes.`);
}

/** A reply would break the promise that the client can read what the other region has decided. */
export function notApplied(home: string): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The writes of the deciding region '${home}' do not arrive here. This one may have taken effect.`,
  );
}
