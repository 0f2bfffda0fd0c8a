/**
 * Opens the snapshots that a page of a query or scan reads, and combines them into one `QuerySource`.
 *
 * A partition of this shard is opened directly, and one of another shard through a `RemoteSource`. Queries
 * address items by *item number*, which is unique only within a *family*: the partitions that were split from
 * one original partition. So each family is joined into one source, and `SourcesApart` shifts each family's
 * numbers into a band of their own.
 */

import type { PartitionRecord } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import { bandSize, JoinedSource, type QuerySource, SourcesApart } from '../../scan/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { OtherShards } from '../items-interface.ts';
import type { FeedScope } from '../messages.ts';
import { loadCharge } from '../requests/charge.ts';
import type { CellView } from '../snapshot-protocol.ts';
import { RemoteSource } from './remote-source.ts';

/** A partition that a step reads from. */
export interface Part {
  readonly record: PartitionRecord;
  readonly partition: PartitionReader;
}

/** The partitions that a page reads as one. */
export interface PartsScope {
  readonly handle: ContainerHandle;
  readonly request: FeedScope;
  /** In key order. */
  readonly records: readonly PartitionRecord[];
  /** The partitions among `records` that this shard holds. */
  readonly parts: readonly Part[];
  readonly withUnindexed: boolean;
  /** The open transaction whose snapshot the page reads. */
  readonly transaction?: string | undefined;
  /** See OpenRequest. */
  readonly waitsForBudget?: boolean;
  readonly cells?: CellView | undefined;
}

export interface OpenParts {
  /** Closing it closes all members. */
  readonly source: QuerySource;
  /** Each partition's own source, and where its item numbers start in `source`. */
  readonly members: readonly { readonly source: QuerySource; readonly firstNumber: number }[];
  /** The session token of each partition that another shard holds. */
  readonly remoteTokens: readonly string[];
}

/**
 * Opens one source over all partitions. The descendants of one partition are joined into one sequence of item
 * numbers: their numbers do not collide, and a continuation from before the split stays valid in them.
 */
export async function openParts(
  scope: PartsScope,
  open: (partition: PartitionReader) => Promise<QuerySource>,
  otherShards: OtherShards | undefined,
): Promise<OpenParts> {
  const { records, parts } = scope;
  const sources = await allOrNone(
    records.map((record) => {
      const part = parts.find((one) => one.record === record);
      return part === undefined ? openRemote(scope, record, otherShards) : open(part.partition);
    }),
  );
  const remotes = sources.filter((source) => source instanceof RemoteSource);
  for (const remote of remotes) remote.sample = sources[0];
  const roots = records.map(({ id, parents }) => parents[0] ?? id);
  const families = [...new Set(roots)].map((root) => sources.filter((_, place) => roots[place] === root));
  const joined = families.map((family) => joinedSource(family, remotes.length > 0));
  const [first] = joined;
  return {
    source: first !== undefined && joined.length === 1 ? first : new SourcesApart(joined, remotes.length > 0),
    members: families.flatMap((family, place) =>
      family.map((source) => ({ source, firstNumber: place * bandSize(families.length) })),
    ),
    remoteTokens: remotes.map(({ sessionToken }) => sessionToken),
  };
}

/**
 * Divides a page's charge, before its sources close: each partition pays for the items that it loaded, and
 * all share the rest equally. Returns the part of the other shards.
 */
export function billOtherShards(
  { members }: OpenParts,
  page: { readonly charge: number; readonly retrievedCount: number; readonly retrievedBytes: number },
): number {
  if (members.length === 1) return 0;
  const remotes = members.flatMap(({ source }) => (source instanceof RemoteSource ? source : []));
  const forItems = Math.min(page.charge, loadCharge(page.retrievedCount, page.retrievedBytes));
  const loaded = remotes.reduce((sum, remote) => sum + remote.loadCharge, 0);
  // The client does not pay for items that were loaded ahead and not used.
  const scale = loaded > forItems ? forItems / loaded : 1;
  for (const remote of remotes)
    remote.due = scale * remote.loadCharge + (page.charge - forItems) / members.length;
  return remotes.reduce((sum, { due }) => sum + due, 0);
}

function openRemote(
  {
    handle,
    request: { path, sessionToken, consistency, priority, bucket },
    withUnindexed,
    transaction,
    waitsForBudget,
    cells,
  }: PartsScope,
  { range }: PartitionRecord,
  otherShards: OtherShards | undefined,
): Promise<QuerySource> {
  assert(otherShards !== undefined, 'the only shard holds all partitions');
  return RemoteSource.open(otherShards, handle, {
    path,
    epkRange: range,
    withUnindexed,
    intendedContainerRid: handle.record.rid,
    ...(sessionToken && { sessionToken }),
    ...(consistency && { consistency }),
    ...(transaction && { transaction }),
    ...(priority && { priority }),
    ...(bucket && { bucket }),
    ...(waitsForBudget && { waitsForBudget }),
    ...(cells && { cells }),
  });
}

function joinedSource(sources: readonly QuerySource[], isConcurrent: boolean): QuerySource {
  const [only] = sources;
  return only !== undefined && sources.length === 1 ? only : new JoinedSource(sources, isConcurrent);
}

/** Awaits all sources. If one fails to open, closes the others and rejects with the first failure. */
async function allOrNone(opening: readonly Promise<QuerySource>[]): Promise<QuerySource[]> {
  try {
    return await Promise.all(opening);
  } catch (error) {
    for (const outcome of await Promise.allSettled(opening))
      if (outcome.status === 'fulfilled') await outcome.value.close();
    throw error;
  }
}
