/**
 * Decides, from the statuses of the write regions, whether a shard's takeover can end; see
 * account/deciders/takeovers.ts. Pure.
 *
 * No region logs a decided write during a takeover, so regions that reach each other soon have the same ones.
 * The largest such group are the *heirs*. A region that is cut off may answer, but is no heir unless it has
 * nothing that the others lack.
 */
import {
  type AccountState,
  type Inheritance,
  isInShard,
  isWriteRegion,
  majorityOf,
  needsMajority,
  pendingTerms,
  type RegionRecord,
  writeRegions,
} from '../../account/index.ts';
import type { RegionStatus } from '../../api/management/index.ts';
import { VersionVector } from '../../causality/index.ts';

/** A region's writes, by partition. */
interface Holding {
  readonly region: RegionRecord;
  readonly partitions: ReadonlyMap<
    string,
    { readonly durable: VersionVector; readonly decided: VersionVector }
  >;
}

/** How long the heirs wait for a further region, whose writes in flight would be cancelled. */
const STRAGGLER_MS = 500;
/** How long a takeover waits for enough regions to answer, before it ends without a fence. */
const SILENCE_MS = 2_000;

/** `view` is the shard's view of the account. Undefined while the takeover must go on. */
export function inheritanceOf(
  view: AccountState,
  statusOf: (region: string) => RegionStatus | undefined,
  elapsedMs: number,
): Inheritance | undefined {
  const writers = view.regions.filter(({ name }) => isWriteRegion(view, name));
  const answers = writers.flatMap((region) => holdingOf(view, region, statusOf(region.name)) ?? []);
  const voters = writeRegions(view);
  const votesOf = (group: readonly Holding[]) => group.filter(({ region }) => voters.includes(region)).length;
  const [heirs = []] = answers
    .map((one) => groupAround(one, answers))
    .sort((a, b) => votesOf(b) - votesOf(a));
  const deposed = pendingTerms(view).flatMap(({ term }) => term.deposed ?? []);
  const expected = voters.filter(({ name }) => !deposed.includes(name) && view.absent?.[name] === undefined);
  const isAwaited = (voter: RegionRecord): boolean => !heirs.some(({ region }) => region === voter);
  if (elapsedMs < STRAGGLER_MS && expected.some(isAwaited)) return undefined;
  const result = { shard: view.shard ?? 0, heirs: heirs.map(({ region }) => region.origin) };
  // The other write regions, offline ones included, can never have been a majority.
  const mayFence = (group: readonly Holding[]): boolean => votesOf(group) > writers.length - group.length;
  if (mayFence(heirs)) return { ...result, decided: decidedOf(heirs) };
  const online = answers.filter(({ region }) => voters.includes(region) && !deposed.includes(region.name));
  if (mayFence(online) || elapsedMs < SILENCE_MS) return undefined;
  return !needsMajority(view) || votesOf(heirs) >= majorityOf(voters.length) ? result : undefined;
}

/** Undefined unless the region knows of the takeover, reports every partition, and has nothing to commit. */
function holdingOf(
  view: AccountState,
  region: RegionRecord,
  status: RegionStatus | undefined,
): Holding | undefined {
  const { deposedAt = 0 } = view.fencing;
  if (!status?.isServing || status.origin !== region.origin || status.revision < deposedAt) return undefined;
  const reported = new Map(status.partitions.map((one) => [`${one.container} ${one.pkRangeId}`, one]));
  const partitions = new Map<string, { durable: VersionVector; decided: VersionVector }>();
  for (const container of Object.values(view.containers)) {
    for (const { id } of container.partitions.filter((record) => isInShard(view, container, record))) {
      const key = `${container.rid} ${id}`;
      const one = reported.get(key);
      if (one === undefined || one.isDeciding) return undefined;
      partitions.set(key, {
        durable: new VersionVector(one.vector),
        decided: new VersionVector(one.decided),
      });
    }
  }
  return { region, partitions };
}

/** Regions of which each has the decided writes of all on its disk, beginning with `first`. */
function groupAround(first: Holding, all: readonly Holding[]): Holding[] {
  const group: Holding[] = [];
  for (const next of [first, ...all.filter((one) => one !== first)])
    if ([next, ...group].every((one) => hasDecidedOf(one, next) && hasDecidedOf(next, one))) group.push(next);
  return group;
}

function hasDecidedOf(one: Holding, other: Holding): boolean {
  return [...other.partitions].every(([key, { decided }]) =>
    one.partitions.get(key)?.durable.coversAll(decided),
  );
}

function decidedOf(heirs: readonly Holding[]): Inheritance['decided'] {
  const joined = new Map<string, VersionVector>();
  for (const [key, { decided }] of heirs.flatMap(({ partitions }) => [...partitions])) {
    const vector = joined.get(key) ?? new VersionVector();
    vector.join(decided);
    joined.set(key, vector);
  }
  return Object.fromEntries([...joined].map(([key, vector]) => [key, [...vector.entries()]]));
}
