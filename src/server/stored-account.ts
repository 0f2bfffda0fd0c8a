/** Compares the flags that were given with the account in the data directory. */
import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  type Directory,
  demandSameCloud,
  demandWithinFences,
  FLAG_FENCE,
  foldedRegionName,
  type GeoFence,
  initialAccountState,
  isKnownRegion,
  REGION_NAMES,
  servingRegions,
  shardsToAdd,
} from '../account/index.ts';
import { nearestName } from '../base/index.ts';
import { flagOf, type StartOptions, WELL_KNOWN_KEY } from '../config/index.ts';
import { DataDirectoryError } from '../region/index.ts';

export const ACCOUNT_ID = 'orrery';

/** The account that the flags ask for. */
export function newAccount(options: StartOptions, tokenSecret: string): AccountState {
  const { regions, write, consistency, staleness, topology, automaticFailover } = options;
  return initialAccountState({
    id: ACCOUNT_ID,
    tokenSecret,
    regions,
    regionSpellings: options.regionSpellings,
    multipleWriteRegions: write === 'multi',
    topology,
    automaticFailover,
    consistency: {
      level: consistency,
      stalenessOperations: staleness.operations,
      stalenessSeconds: staleness.seconds,
    },
  });
}

/** @throws DataDirectoryError when the given regions, write mode, level or staleness differ. */
export function checkSameAccount(state: AccountState, options: StartOptions): void {
  const { given, staleness } = options;
  const refuse = (stored: string): never => {
    throw new DataDirectoryError(
      `the data directory holds an account with ${stored}; ` +
        'start it with those or without the flags, or use another --data',
    );
  };
  const asked = options.regions.join(',');
  const present = servingRegions(state)
    .map((region) => region.name)
    .join(',');
  // Regions are added and removed at run time, while a start script keeps naming the first ones.
  const accepted = [present, state.foundingRegions.join(',')].map(foldedRegionName);
  if (given.includes('regions') && !accepted.includes(foldedRegionName(asked))) {
    refuse(`the regions "${present}", not "${asked}"`);
  }
  const { level, stalenessOperations, stalenessSeconds } = state.consistency;
  const mode = state.multipleWriteRegions ? 'multi' : 'single';
  if (
    (given.includes('write') && mode !== options.write) ||
    (given.includes('consistency') && level !== options.consistency)
  ) {
    refuse(`--write ${mode} --consistency ${level}`);
  }
  if (given.includes('automaticFailover') && state.automaticFailover !== options.automaticFailover)
    refuse(`--${state.automaticFailover ? '' : 'no-'}automatic-failover, which PATCH /account changes`);
  const shards = state.shards?.length ?? 1;
  if (given.includes('workers') && options.workers < shards) refuse(`--workers ${shards}`);
  const bound = `${stalenessOperations},${stalenessSeconds}`;
  if (given.includes('staleness') && bound !== `${staleness.operations},${staleness.seconds}`) {
    refuse(`--staleness ${bound}`);
  }
}

/** One sentence for each given flag that has no effect. */
export function ignoredFlags(state: AccountState, options: StartOptions): string[] {
  const stored = 'the stored account has another setting; change it with PATCH /account';
  const reasons: Record<string, string | false> = {
    topology: !isDeepStrictEqual(state.topology, options.topology) && stored,
    staleness: state.consistency.level !== 'BoundedStaleness' && 'the level is not BoundedStaleness',
    unsafeBounds: !options.given.includes('staleness') && 'it applies to --staleness only',
    latency: options.latency.kind !== 'none' && state.regions.length === 1 && 'the account has one region',
    isolation:
      options.isolation === 'none' &&
      (options.workers > 1 || state.shards !== undefined) &&
      'workers are processes',
    allowPublicKey: options.key !== WELL_KNOWN_KEY && '--key is given',
    allowKeyDowngrade: options.key !== WELL_KNOWN_KEY && '--key is given',
    restored: options.data === undefined && 'an ephemeral server starts empty',
    tlsNames: options.tls.files !== undefined && 'the names are those of --tls-cert',
  };
  for (const api of ['mongo', 'cassandra', 'gremlin', 'table']) {
    reasons[`${api}Port`] = !options.apis.some((one) => one.api === api) && `--apis does not list ${api}`;
  }
  return options.given.flatMap((name) =>
    reasons[name] ? [`${flagOf(name)} is ignored: ${reasons[name]}`] : [],
  );
}

/** @throws DatabaseError `Forbidden` if a new account would span clouds, or break `--allowed-regions`. */
export function checkNewRegions(options: StartOptions): void {
  checkAllowedRegions(options, options.regions);
  demandSameCloud(options.regions.slice(0, 1), options.regions);
}

/** A sentence for each name that seems meant to be a region of Azure, and is none. */
export function unknownRegions({ regions }: StartOptions): string[] {
  return regions.flatMap((name) => {
    const nearest = isKnownRegion(name) ? undefined : nearestName(name, REGION_NAMES);
    if (nearest !== undefined) return `'${name}' is not a region of Azure; did you mean '${nearest}'?`;
    const isOdd = !isKnownRegion(name) && regions.some(isKnownRegion);
    return isOdd ? `'${name}' is not a region of Azure, so it has no place on the map` : [];
  });
}

/** The fence of `--allowed-regions`, if given. @throws DatabaseError `Forbidden` for a region outside it. */
function checkAllowedRegions(
  { allowedRegions: allowed }: StartOptions,
  regions: readonly string[],
): GeoFence[] {
  const fences = allowed === undefined ? [] : [{ name: FLAG_FENCE, allowed }];
  demandWithinFences(fences, regions);
  return fences;
}

/** Stores the fence of this start's `--allowed-regions` in place of the previous one. */
export async function applyAllowedRegions(directory: Directory, options: StartOptions): Promise<void> {
  const { regions, geoFences: stored = [] } = directory.state;
  const own = checkAllowedRegions(
    options,
    regions.map(({ name }) => name),
  );
  const geoFences = [...own, ...stored.filter(({ name }) => name !== FLAG_FENCE)];
  if (!isDeepStrictEqual(geoFences, stored)) await directory.execute({ kind: 'changeGeoFences', geoFences });
}

/** Adds the shards of `--workers`, or without it those that a restored account had. */
export async function applyWorkers(directory: Directory, { workers, given }: StartOptions): Promise<void> {
  const command = shardsToAdd(
    directory.state,
    workers > 1 || given.includes('workers') ? workers : undefined,
  );
  if (command !== undefined) await directory.execute(command);
}

/** The shorter of the two periods of Azure's continuous backup. */
const HISTORY_MINUTES = 7 * 24 * 60;

/** Applies `--all-versions-feed`. A start without the flag leaves the account as it is. */
export async function applyAllVersionsFeed(directory: Directory, options: StartOptions): Promise<void> {
  if (
    !options.given.includes('allVersionsFeed') ||
    options.allVersionsFeed === !!directory.state.historyMinutes
  )
    return;
  await directory.execute({ kind: 'changeHistory', minutes: options.allVersionsFeed ? HISTORY_MINUTES : 0 });
}

/** Applies `--serverless`. A start without the flag leaves the account as it is. */
export async function applyServerless(directory: Directory, { settings }: StartOptions): Promise<void> {
  const isOn = settings.serverless;
  if (isOn !== undefined && isOn !== (directory.state.serverless ?? false))
    await directory.execute({ kind: 'changeRateLimiting', setting: 'serverless', isOn });
}
