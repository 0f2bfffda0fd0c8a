/**
 * CQL's consistency levels. Each serving region is one replica and one data center, so the levels above ONE
 * count regions, and the LOCAL_ levels mean this region. Under `--strict` no level counts, as in Azure.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  deciderOf,
  majorityOf,
  needsMajority,
  servingRegions,
  writeRegions,
} from '../../../account/index.ts';
import { assert } from '../../../base/index.ts';
import type { InTransaction, Place, Quorum, RegionQuorums, RequestContext } from '../../../engine/index.ts';
import { imitatesAzure, refusesStrictly } from '../../protocol/index.ts';
import { refuse } from '../errors.ts';
import type { PartitionName, QueryOptions, Request, Result } from '../request.ts';
import type { Table } from '../schema/table.ts';

type Level = NonNullable<QueryOptions['consistency']>;

const QUORUM_SIZES: Partial<Record<Level, (regions: number) => number>> = {
  TWO: () => 2,
  THREE: () => 3,
  QUORUM: majorityOf,
  EACH_QUORUM: (regions) => regions,
  ALL: (regions) => regions,
};
/** A request with more partitions names their tables to the other regions. */
const PLACES_MAX = 100;

/** How many regions must take part in the request. 1 if the account's own level gives what it asks for. */
export function quorumSizeOf({ node: { context }, options: { consistency } }: Request): number {
  const sizeAmong = consistency && QUORUM_SIZES[consistency];
  if (sizeAmong === undefined || imitatesAzure(context)) return 1;
  const { account } = context.engine;
  const regions = servingRegions(account).length;
  const size = sizeAmong(regions);
  const isGiven = regions === 1 || (account.consistency.level === 'Strong' && size <= majorityOf(regions));
  return isGiven ? 1 : size;
}

/** Reads the partitions, or the whole table if there are none, at the request's level. */
export function readAtLevel(
  request: Request,
  table: Table,
  partitionsOf: ((request: Request) => readonly PartitionName[]) | undefined,
  read: () => Promise<Result>,
): Promise<Result> {
  const isSerial = request.options.consistency?.endsWith('SERIAL') === true;
  const size = table.keyspace.isSystem ? 1 : isSerial ? serialSizeOf(request, table) : quorumSizeOf(request);
  if (size === 1) return read();
  const partitions = partitionsOf?.(request) ?? [];
  const quorum = { size, places: partitions.length > 0 ? placesOf(partitions) : [{ path: table.path }] };
  const quorums = quorumsOf(request);
  const rowsOf = (result: Result): unknown => result.kind === 'rows' && result.rows;
  const isSame = (one: Result, other: Result): boolean => isDeepStrictEqual(rowsOf(one), rowsOf(other));
  request.onForward?.();
  if (isSerial) return readSerially(request, quorum, read);
  return quorums.demandReachable(quorum).then(() => quorums.read(quorum, read, isSame));
}

/** How many regions a SERIAL read must meet. 1 if its decider is in the quorum of every write at QUORUM. */
function serialSizeOf({ node: { context } }: Request, { path }: Table): number {
  const { account } = context.engine;
  const regions = servingRegions(account).length;
  if (regions <= 2 || !account.multipleWriteRegions || imitatesAzure(context)) return 1;
  return context.forwarder?.homeOf(path) === undefined ? majorityOf(regions) : 1;
}

/** The decider answers the read, so it must first get the plain writes that a quorum has. */
async function readSerially(request: Request, quorum: Quorum, read: () => Promise<Result>): Promise<Result> {
  const { engine } = request.node.context;
  const decider = (): string => deciderOf(engine.account, { region: engine.region, isSerial: true }).region;
  for (;;) {
    const region = decider();
    await quorumsOf(request).collectIn(region, quorum);
    const result = await read();
    if (decider() === region) return result;
  }
}

/** Whether the engine makes a write wait for `size` regions anyway, because one region decides it. */
export function isGivenByDecider(
  { node: { context } }: Request,
  size: number,
  mutations: readonly (PartitionName & { readonly condition?: unknown })[],
): boolean {
  const { account } = context.engine;
  if (!needsMajority(account) || size > majorityOf(writeRegions(account).length)) return false;
  const hasHome = ({ table }: PartitionName): boolean => context.forwarder?.homeOf(table.path) !== undefined;
  return mutations.some(({ condition }) => condition) || mutations.every(hasHome);
}

/** Writes nothing if too few regions can be reached. A timeout does not undo the write. */
export async function writeAtQuorum(
  request: Request,
  size: number,
  partitions: readonly PartitionName[],
  write: () => Promise<Result>,
): Promise<Result> {
  const quorum = { size, places: placesOf(partitions) };
  const quorums = quorumsOf(request);
  request.onForward?.();
  await quorums.demandReachable(quorum);
  const result = await write();
  await quorums.confirm(quorum);
  return result;
}

function quorumsOf({ node }: Request): RegionQuorums {
  const { forwarder } = node.context;
  assert(forwarder !== undefined, 'an API with several regions has a forwarder');
  return forwarder.quorums;
}

function placesOf(partitions: readonly PartitionName[]): Place[] {
  if (partitions.length > PLACES_MAX)
    return [...new Set(partitions.map(({ table }) => table))].map(({ path }) => ({ path }));
  return partitions.map(({ table, key }) => ({ path: table.path, partitionKey: [key._pk] }));
}

export function readContextOf({
  node,
  session,
  options: { consistency },
}: Request): RequestContext & InTransaction {
  if (consistency === undefined) return session.transaction ? { transaction: session.transaction } : {};
  if (consistency === 'ONE' || consistency === 'LOCAL_ONE') return { consistency: 'Eventual' };
  if (consistency === 'ANY') refuse('ANY ConsistencyLevel is only supported for writes');
  if (node.context.engine.account.consistency.level !== 'Strong')
    refuseIfStrict(node, `Reads at ${consistency} need an account with Strong consistency`);
  return consistency.endsWith('SERIAL') ? { isSerial: true } : {};
}

export function checkWriteLevel({ node, options }: Request, isConditional: boolean): void {
  if (options.consistency?.endsWith('SERIAL'))
    refuse(`${options.consistency} is not supported as the consistency level of a write`);
  if (!isConditional) return;
  const { account } = node.context.engine;
  if (account.multipleWriteRegions && account.regions.length > 1)
    refuseIfStrict(
      node,
      'Lightweight transactions are not supported on accounts with multiple write regions',
    );
}

function refuseIfStrict({ context }: Request['node'], reason: string): void {
  if (refusesStrictly(context, 'cassandra', reason)) refuse(reason);
}
