import { PATCH_SHAPES } from '../workloads/patch-shapes.ts';
import { FAULTS, type ScaleName } from '../workloads/swarm.ts';

/*
 * What many seeds together must have met: each nemesis, each trap, each rare path. A run that never got there
 * proves nothing about it.
 */

const UNSYNCED = ['file', 'memory'].flatMap((log) =>
  ['lost', 'torn', 'kept'].map((fate) => `unsynced writes ${fate}, ${log} log`),
);

/**
 * How often at least in a thousand seeds: about a third of what was seen, or less where it varies much. What
 * is rarer than its share is not expected of short runs.
 */
const PER_THOUSAND: Readonly<Record<ScaleName, Readonly<Record<string, number>>>> = {
  full: {
    ...Object.fromEntries(FAULTS.map((fault) => [`fault ${fault}`, 300])),
    ...Object.fromEntries(UNSYNCED.map((name) => [name, 30])),
    'fault fullDisk': 100,
    'fault slowDisk': 70,
    'fault oldDisk': 130,
    'fault bitFlip': 10,
    'fault cutAll': 130,
    'fault relink': 130,
    'fault long pause': 4,
    'fault long delay': 4,
    'ranges split': 300,
    'ranges split without waiting for a region': 3,
    'ranges merged': 70,
    'merges begun anew': 3,
    'merged ranges split': 20,
    'once merged partitions split': 8,
    'session tokens folded': 60,
    'fault addRegion': 100,
    'fault removeRegion': 100,
    'fault takeOffline': 100,
    'fault failOver': 15,
    'fault restartServer': 15,
    'fault changeRole': 100,
    'regions given the role read': 40,
    'regions added': 60,
    'regions removed': 60,
    'regions given up': 30,
    'regions come back': 60,
    'write regions moved': 5,
    'write regions replaced': 10,
    'changes cut short': 10,
    'histories of one writer at a time judged': 15,
    // Many flipped bits are in what nobody reads again.
    'disks found damaged': 2,
    'disks found outdated': 40,
    'conflicts feed': 80,
    'conflicts procedure': 60,
    'conflicts in the feed at the end': 5_000,
    'conflicts dealt with': 10_000,
    'unique keys, conflicts feed': 5,
    'unique keys, conflicts procedure': 5,
    'conflicts of items that gave way': 10,
    'worlds with a time to live': 30,
    'items taken away after their time': 130,
    'counters judged': 300,
    'compare-and-set histories judged': 250,
    'transactions on lists judged': 5_000,
    'queries judged': 40_000,
    'states judged': 400_000,
    'answers of change feeds': 100_000,
    'changes shown': 200_000,
    'account multi': 400,
    'account single': 30,
    'account strong': 40,
    'account bounded': 40,
    'level BoundedStaleness, several write': 35,
    'level ConsistentPrefix, several write': 10,
    'level Eventual, several write': 10,
    'read relaxed to BoundedStaleness': 200,
    'read relaxed to Session': 500,
    'read relaxed to ConsistentPrefix': 2_000,
    'read relaxed to Eventual': 2_000,
    'elements of sets judged': 1_200,
    'filters of patches judged': 1_500,
    ...Object.fromEntries(PATCH_SHAPES.map((shape) => [`patch that does ${shape}`, 800])),
    'upsert WriteForbidden': 1_000,
    'unknown: RegionGone': 10,
    'unknown: ServiceUnavailable': 4_000,
    'trap: a write comes after its item was made anew': 10_000,
    'trap: an old mark of a delete is needed': 2_000,
    'trap: If-Match names a write that has lost': 1_000,
    'trap: a write without an answer is repeated under If-Match': 50,
    'trap: what is made of conflicts gets too deep': 5,
    'topology auto': 100,
    'topology mesh': 100,
    'topology star': 100,
    'topology chain': 100,
    'topology tree': 100,
    'patch ok': 50_000,
    'patch Conflict': 3_000,
    'create Conflict': 50_000,
    'replace Conflict': 2_000,
    'items that gave way': 3_000,
    'delete NotFound': 10_000,
    'read NotFound': 10_000,
    'replace PreconditionFailed': 5_000,
    'read ReadSessionNotAvailable': 1_000,
    'trap: a write comes after its item has ended': 10_000,
    'trap: a winner that had lost shows again': 5_000,
    'trap: a delete meets a write it had not seen': 5_000,
    'trap: concurrent writes of one second': 10_000,
    'trap: later, higher and neither': 2_000,
    'trap: nobody knows whether a write happened': 10_000,
    'trap: only a lost disk had the write': 100,
    'trap: a write overtakes one that it rests on': 100_000,
    'trap: a write comes round a cut link': 30_000,
    'trap: a clock is too far ahead to be followed': 10_000,
    'trap: what a merge procedure wrote loses': 500,
    'trap: a conflict is ended, and kept by who does not know': 100,
    'trap: a patch moves the number that decides': 300,
    'trap: two patches of one array': 70,
    'trap: concurrent updates are replayed': 200,
    'trap: an update meets a full write': 200,
    'conflicts that a merge procedure left to people': 1_500,
    'merge procedures run again': 1_000,
    'trap: whom an item gave way to gives way itself': 5,
    'trap: a range is split while siblings exist': 5,
    'unknown: RequestTimeout': 50,
    'upsert StalenessBoundReached': 3_000,
    'quorums shrunk': 200,
    'quorums grown again': 200,
    'leases refused': 2_000,
    'frames lost': 1_000,
    'frames duplicated': 3_000,
    'frames reordered': 2_000,
    'frames swallowed': 200_000,
    'frames held': 30_000,
    'frames broken': 2_000,
  },
  small: {},
  brief: {
    ...Object.fromEntries(FAULTS.map((fault) => [`fault ${fault}`, 50])),
    ...Object.fromEntries(UNSYNCED.map((name) => [name, 10])),
    'ranges split': 400,
    'ranges split without waiting for a region': 4,
    'ranges merged': 250,
    'merged ranges split': 120,
    'once merged partitions split': 40,
    'session tokens folded': 40,
    'regions given the role read': 40,
    'regions added': 200,
    'regions removed': 100,
    'regions given up': 100,
    'regions come back': 300,
    'write regions moved': 50,
    'write regions replaced': 200,
    'changes cut short': 90,
    'disks found outdated': 20,
    'conflicts feed': 40,
    'conflicts procedure': 50,
    'conflicts in the feed at the end': 500,
    'conflicts dealt with': 1_000,
    'conflicts that a merge procedure left to people': 100,
    'merge procedures run again': 40,
    'unique keys, conflicts feed': 10,
    'unique keys, conflicts procedure': 10,
    'conflicts of items that gave way': 4,
    'items that gave way': 600,
    'worlds with a time to live': 40,
    'items taken away after their time': 100,
    'counters judged': 100,
    'compare-and-set histories judged': 100,
    'transactions on lists judged': 1_000,
    'transfers committed': 3_000,
    'snapshots of the bank judged': 3_000,
    'restored banks judged': 30,
    'queries judged': 20_000,
    'states judged': 90_000,
    'answers of change feeds': 50_000,
    'changes shown': 60_000,
    'account multi': 200,
    'account single': 30,
    'account strong': 20,
    'account bounded': 30,
    'level BoundedStaleness, several write': 30,
    'read relaxed to Eventual': 250,
    'elements of sets judged': 150,
    'filters of patches judged': 100,
    'topology auto': 50,
    'topology mesh': 50,
    'topology star': 50,
    'topology chain': 50,
    'topology tree': 50,
    'create Conflict': 7_000,
    'replace PreconditionFailed': 500,
    'read ReadSessionNotAvailable': 100,
    'upsert StalenessBoundReached': 500,
    'quorums shrunk': 90,
    'quorums grown again': 100,
    'leases refused': 1_000,
    'trap: a write comes after its item has ended': 3_000,
    'trap: a winner that had lost shows again': 800,
    'trap: a delete meets a write it had not seen': 1_000,
    'trap: concurrent writes of one second': 5_000,
    'trap: later, higher and neither': 200,
    'trap: whom an item gave way to gives way itself': 10,
    'trap: a write overtakes one that it rests on': 10_000,
    'trap: a write comes round a cut link': 5_000,
    'trap: a clock is too far ahead to be followed': 10_000,
    'trap: nobody knows whether a write happened': 3_000,
    'trap: only a lost disk had the write': 10,
    'trap: what a merge procedure wrote loses': 100,
    'trap: a conflict is ended, and kept by who does not know': 200,
    'trap: a patch moves the number that decides': 100,
    'trap: two patches of one array': 70,
    'trap: concurrent updates are replayed': 200,
    'trap: an update meets a full write': 200,
    'trap: a range is split while siblings exist': 40,
    'frames lost': 400,
    'frames duplicated': 600,
    'frames reordered': 500,
    'frames swallowed': 30_000,
    'frames held': 10_000,
    'frames broken': 800,
  },
};

/** From so many seeds on, a run is held to every floor and ceiling. */
const SEEDS_MIN = 200;

/**
 * The floors that so many seeds must meet. Events come in clusters, and a short run may lack a whole kind
 * of world, so it must only reach each common event once.
 */
function floorsOf({ seeds, scale }: Run): [name: string, least: number][] {
  const shares = Object.entries(PER_THOUSAND[scale]).map(
    ([name, rate]) => [name, (rate * seeds) / 1000] as const,
  );
  if (seeds >= SEEDS_MIN) return shares.map(([name, share]) => [name, Math.max(1, Math.floor(share))]);
  const isCommon = ([name, share]) =>
    seeds >= COMMON.seedsMin
      ? share >= COMMON.floorMin
      : seeds >= BASIC.seedsMin && BASIC.names.includes(name);
  return shares.filter(isCommon).map(([name]) => [name, 1]);
}

/** In a run of `seedsMin` or more, an event is common if its scaled floor is at least `floorMin`. */
const COMMON = { seedsMin: 100, floorMin: 3 };
/** A still shorter run must at least give the checkers something to judge. */
const BASIC = { seedsMin: 10, names: ['queries judged', 'states judged', 'changes shown'] };

interface Run {
  readonly seeds: number;
  readonly scale: ScaleName;
}

/** Says which of these checks a run gets, so that none is skipped in silence. */
export function describeChecks(run: Run): string {
  const all = Object.keys(PER_THOUSAND[run.scale]).length;
  const floors = all === 0 ? 'this scale has no floors' : `${floorsOf(run).length} of ${all} floors checked`;
  if (run.seeds >= SEEDS_MIN) return `reachability: ${floors}`;
  return `reachability: ${floors}; rates, rare paths and unjudged answers need ${SEEDS_MIN} seeds`;
}

export interface Shortfall {
  readonly name: string;
  readonly count: number;
  readonly least: number;
}

/** What was reached less often than it should be in so many seeds. */
export function reachedTooSeldom(totals: ReadonlyMap<string, number>, run: Run): Shortfall[] {
  return floorsOf(run)
    .map(([name, least]) => ({ name, count: totals.get(name) ?? 0, least }))
    .filter(({ count, least }) => count < least);
}

/** What lets some answers go unjudged, and how often at most in a thousand seeds. */
const EXCUSES_PER_THOUSAND = {
  'regions removed unread': 50,
  'regions removed whose heir was lost': 10,
  'quorum sets lost whole': 20,
  'bounds judged only until a region was lost': 120,
};

/** Of the searches for an order, less than this share may be given up. */
const GIVEN_UP_SHARE = 0.001;
const GIVEN_UP = 'compare-and-set histories given up';

/** The names of those that so many seeds had more often. */
export function excusedTooOften(totals: ReadonlyMap<string, number>, seeds: number): string[] {
  if (seeds < SEEDS_MIN) return [];
  const count = (name: string) => totals.get(name) ?? 0;
  const excuses = Object.entries(EXCUSES_PER_THOUSAND)
    .filter(([name, most]) => count(name) > (most * seeds) / 1000)
    .map(([name]) => name);
  const givenUp = count(GIVEN_UP);
  const isTooMany = givenUp > 0 && givenUp >= GIVEN_UP_SHARE * count('compare-and-set histories judged');
  return isTooMany ? [...excuses, GIVEN_UP] : excuses;
}
