/**
 * Reconstructs the account's metadata at a past time, from the changes that a chain has recorded.
 *
 * A *chain* is an unbroken part of a backup. It has the account as it was at its start, and every later
 * change. An *origin* is the id under which a region numbers its writes. A restored account gets new origins,
 * so that its writes cannot be mistaken for those that the original made after the restored time. A *failover
 * fence* names writes that a failover has cancelled.
 */

import {
  type AccountChange,
  type AccountHistory,
  type AccountState,
  applyCommand,
  type ContainerRecord,
  dropsBy,
  servingRegions,
  stateAfter,
  withoutShards,
} from '../account/index.ts';
import { assert } from '../base/index.ts';
import { type BlobStore, readBlocks } from '../log/index.ts';
import type { Chain } from './backup-catalog.ts';

/**
 * When a change was made, in Unix milliseconds. The oldest stored changes have no time: for them this is
 * the latest timestamp of the changed records, or 0.
 */
export function changeTime({ atMs, databases, containers, offers, scripts }: AccountChange): number {
  const seconds = [databases, containers, offers, scripts].flatMap(
    (edits) => edits?.put?.map(({ ts }) => ts) ?? [],
  );
  return Math.floor(atMs ?? 1000 * Math.max(0, ...seconds));
}

/** The account at the beginning of the chain, and all its later changes. */
export async function readHistory(
  blobs: BlobStore,
  chain: Chain,
): Promise<{ start: AccountState; changes: AccountChange[] }> {
  const parts: AccountHistory[] = [];
  for await (const block of readBlocks(blobs, chain.account.name, chain.account.sizeBytes))
    parts.push(JSON.parse(block.toString()));
  const start = parts[0]?.start;
  assert(start !== undefined, 'a chain begins with the whole account');
  return { start: stateAfter(start, []), changes: parts.flatMap((part) => part.changes) };
}

/**
 * The account as it was at `atMs`, with new origins. Partitions and fences are the latest that the chain
 * knows, since a write from before a split or a failover may have reached the log after it. `deleted` has
 * the rids of the containers that were deleted later, and `created` the latest records of those
 * that were created later.
 */
export async function accountAt(
  blobs: BlobStore,
  chain: Chain,
  atMs: number,
): Promise<{
  readonly state: AccountState;
  /** The origins that were removed or wiped by then. */
  readonly retired: AccountState['retiredOrigins'];
  readonly deleted: ReadonlySet<string>;
  /** The rids of the containers that were dropped in the millisecond after `atMs`. */
  readonly ending: ReadonlySet<string>;
  readonly created: readonly ContainerRecord[];
}> {
  const { start, changes } = await readHistory(blobs, chain);
  const cut = changes.findIndex((change) => changeTime(change) > atMs);
  const later = cut < 0 ? [] : changes.splice(cut);
  const sharded = stateAfter(start, changes);
  const then = withoutShards(sharded);
  const latest = withoutShards(stateAfter(sharded, later));
  const containers = { ...then.containers };
  const fences = { ...then.fencing.fences };
  for (const change of later) {
    Object.assign(fences, change.fields?.fencing?.fences);
    for (const { rid, partitions, splits = [], merges } of change.containers?.put ?? []) {
      const container = containers[rid];
      if (container !== undefined)
        containers[rid] = { ...container, partitions, splits, ...(merges && { merges }) };
    }
  }
  const { epoch, next } = latest;
  const fencing = { ...latest.fencing, fences: { ...fences, ...latest.fencing.fences }, isDue: false };
  const deleted = new Set(Object.keys(containers).filter((rid) => !(rid in latest.containers)));
  const records = new Map(
    later.flatMap((change) => change.containers?.put ?? []).map((one) => [one.rid, one]),
  );
  const created = [...records.values()].filter(({ rid }) => !(rid in containers));
  const restored = { ...then, containers, epoch, next, fencing, ...restoredOriginsOf(sharded) };
  const nextChanges = later.filter((change) => changeTime(change) === atMs + 1);
  const ending = new Set(nextChanges.flatMap((change) => dropsBy(then, change)).map(({ rid }) => rid));
  return { state: withNewOrigins(restored), retired: then.retiredOrigins, deleted, ending, created };
}

/** The chain's latest geo-fences and access rules: a restore must not lift a fence or undo a revocation. */
export async function latestPolicies(
  blobs: BlobStore,
  chain: Chain,
): Promise<Pick<AccountState, 'geoFences' | 'security'>> {
  const { geoFences, security } = (await accountAt(blobs, chain, Number.POSITIVE_INFINITY)).state;
  return { ...(geoFences && { geoFences }), ...(security && { security }) };
}

/** The account in one shard and with new origins, as a restore of its present containers needs it. */
export function asRestored(sharded: AccountState): AccountState {
  const state = withoutShards(sharded);
  const fencing = { ...state.fencing, isDue: false };
  return withNewOrigins({ ...state, fencing, ...restoredOriginsOf(sharded) });
}

/** An origin that was offline in a shard may have prepared writes that later ones have overtaken. */
function restoredOriginsOf(state: AccountState): Pick<AccountState, 'restoredOrigins' | 'restoredShards'> {
  const { shards } = state;
  const origins = servingRegions(state).map(({ origin }) => origin);
  const serves = (origin: number): boolean =>
    shards?.every(({ phases }) => phases[origin] === undefined) === true;
  return shards === undefined
    ? {}
    : { restoredOrigins: origins.filter(serves), restoredShards: shards.length };
}

/** Keeps the serving regions, and retires every origin that may have writes in the backup. */
function withNewOrigins(state: AccountState): AccountState {
  const regions = servingRegions(state);
  const origins = regions.map(({ origin }) => origin);
  const used = Array.from({ length: state.next.origin - 1 }, (_, index) => index + 1);
  const retiredOrigins = used.filter((origin) => !origins.includes(origin));
  const settled = { ...state, regions, retiredOrigins, handover: null, quorum: { ...state.quorum, origins } };
  return applyCommand(settled, { kind: 'renewAllOrigins' }).state;
}
