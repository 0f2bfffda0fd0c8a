import type { ConsistencyLevel, Topology } from '../../../src/account/index.ts';
import type { RequestKind } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import type { LinkQuality } from '../environment/simulated-network.ts';

/** What may go wrong. */
export const FAULTS = [
  'cut',
  'cutOneWay',
  'isolate',
  'halves',
  'majorityRing',
  'swizzleClog',
  'breakChannels',
  'degrade',
  'pause',
  'crash',
  'powerLoss',
  'wipe',
  'skew',
  'drift',
  'slowDisk',
  'fullDisk',
  'failingDisk',
  'bitFlip',
  'storeLoss',
  'oldDisk',
  'split',
  'merge',
  'addRegion',
  'removeRegion',
  'failOver',
  'takeOffline',
  'restartServer',
  'cutAll',
  'relink',
  'changeRole',
] as const;

export const TOPOLOGIES = ['auto', 'mesh', 'star', 'chain', 'tree'] as const;

export type Fault = (typeof FAULTS)[number];

/** How much a seed does. */
export interface Scale {
  /** Fewest and most. */
  readonly regions: readonly [number, number];
  readonly requests: readonly [number, number];
  /** Share of worlds that are long: with up to three times as many requests. */
  readonly longShare: number;
  /** Share of worlds that have an ordeal. */
  readonly ordealShare: number;
  /** Requests go on until so many faults have struck. */
  readonly strikesMin: number;
  /** Whether no more strike than were drawn, each after its share of the requests. */
  readonly isPaced: boolean;
  /** Shortest and longest time that the requests are spread over. */
  readonly durationMs: readonly [number, number];
}

export const SCALES = {
  /** What a release has to pass, many thousands of seeds of it. */
  full: {
    regions: [5, 5],
    requests: [2_000, 2_040],
    longShare: 0.03,
    ordealShare: 0.03,
    strikesMin: 20,
    isPaced: true,
    durationMs: [10_000, 60_000],
  },
  /** For tests that run hundreds of worlds to find one planted mistake. */
  small: {
    regions: [3, 5],
    requests: [200, 800],
    longShare: 0,
    ordealShare: 0,
    strikesMin: 0,
    isPaced: false,
    durationMs: [5_000, 120_000],
  },
  /** For the hundreds of worlds of every test run: half of the cost. */
  brief: {
    regions: [3, 5],
    requests: [100, 400],
    longShare: 0,
    ordealShare: 0,
    strikesMin: 0,
    isPaced: false,
    durationMs: [5_000, 30_000],
  },
} as const satisfies Record<string, Scale>;

export type ScaleName = keyof typeof SCALES;

/** Several write regions, or one: at a level that needs no leases, at Strong, or at BoundedStaleness. */
export type AccountKind = 'multi' | 'single' | 'strong' | 'bounded';

/** From `atMs` on and for `ms`, a region is paused, or all that it sends and gets takes half of that. */
export interface Ordeal {
  readonly kind: 'pause' | 'delay';
  readonly atMs: number;
  readonly ms: number;
}

/** What BoundedStaleness promises in simulations. */
export const BOUND = { operations: 50, ms: 5_000 } as const;

/**
 * How one seed's world is. Each seed draws which faults exist and how often they strike: a world with
 * everything at once hides what only one fault alone would bring to light.
 */
export interface Swarm {
  readonly regions: readonly string[];
  readonly account: AccountKind;
  /** The level where `account` leaves a choice: see `levelOf`. */
  readonly level: Exclude<ConsistencyLevel, 'Strong'>;
  /** Share of single reads that ask for a weaker level; from 0 to 1. */
  readonly withRelaxing: number;
  /** Share of requests that add an element to the set; 0 for no set. */
  readonly withInserts: number;
  /** Whether patches have all shapes, and some a filter. */
  readonly hasPatchShapes: boolean;
  /** Whether a client goes on writing an item alone after a conflict, against the merge procedure. */
  readonly hasLoneWriter: boolean;
  /** Whether transactions move money between two more containers: see bank.ts. */
  readonly hasBank: boolean;
  /** By how many millionths a clock may run fast or slow. */
  readonly driftPpmMax: number;
  readonly topology: Topology['kind'];
  /** Who decides conflicts: the path below, people at the conflicts feed, or a merge procedure. */
  readonly conflicts: 'lastWriter' | 'feed' | 'procedure';
  readonly conflictPath: '/_ts' | '/priority';
  /** The container's time to live in seconds, -1 for items with one of their own only; undefined for none. */
  readonly defaultTtl: number | undefined;
  /** Share of requests that count up, or read, the counter of a logical partition; 0 for no counters. */
  readonly withCount: number;
  /** Share of requests that are transactions on lists; 0 for no lists. */
  readonly withLists: number;
  /** Share of requests that deal with an entry of the conflicts feed; from 0 to 1. */
  readonly withSettle: number;
  /** Whether regions have room for all their items. */
  readonly memory: 'tight' | 'ample';
  /** Real log files on a simulated disk, which costs time; else logs in memory. */
  readonly hasFileLogs: boolean;
  /** Growth of a log between two checkpoints; 0: regions keep their whole logs. */
  readonly checkpointBytes: number;
  /** As in a cluster. Only then may a checkpoint be damaged while the store is lost. */
  readonly keepsTwoCheckpoints: boolean;
  /** The most log that is kept for an absent region; undefined for a limit that no world reaches. */
  readonly logKeepBytes: number | undefined;
  /** Of the container: decides how many physical partitions it has. */
  readonly throughput: number;
  /** Clients in each region. */
  readonly clients: number;
  /** Requests of all clients together. */
  readonly requests: number;
  /** Requests go on until so many faults have struck. */
  readonly strikesMin: number;
  /** So many strike in the end, each after its share of the requests; infinite where only time counts. */
  readonly strikes: number;
  readonly partitionKeys: number;
  /** Items in each logical partition: few, so that writes meet. */
  readonly items: number;
  readonly thinkMs: number;
  readonly mix: Readonly<Record<RequestKind, number>>;
  /** Shares of requests, from 0 to 1. */
  readonly withIfMatch: number;
  readonly withToken: number;
  /** Whose tokens clients send: the last ones that anybody got, or their own, as the official clients do. */
  readonly tokens: 'anybody' | 'own';
  readonly link: LinkQuality;
  readonly linkWhenDegraded: LinkQuality;
  /** One fault that may outlast all requests and every time-out; few worlds have one, for what it costs. */
  readonly ordeal: Ordeal | undefined;
  /** Initial wall-clock error of each region. */
  readonly skewMs: readonly number[];
  /** The farthest that a clock may be wrong, ever. */
  readonly skewMsMax: number;
  /** Mean time between two strikes; faults that are not named do not exist. */
  readonly faults: ReadonlyMap<Fault, number>;
  /** Share of requests that are transactions of several; from 0 to 1. */
  readonly withBatch: number;
  /** Share of requests that ask for all items; from 0 to 1. */
  readonly withQuery: number;
  /** Every region is told to collect this often, beside doing so by itself. */
  readonly collectEveryMs: number;
  /** How long a fault lasts, on average. */
  readonly faultMs: number;
  /** Whether the container keeps all versions of its items. */
  readonly keepsHistory: boolean;
  /** How many values unique members have, of which items have one each; 0 for no unique keys. */
  readonly uniqueValues: number;
  /** At the end some links stay cut, though every region can reach every other through others. */
  readonly leavesLinksCut: boolean;
}

const REGIONS = ['West US', 'North Europe', 'Southeast Asia', 'Brazil South', 'Japan East'];
const DISK_FAULTS: readonly Fault[] = ['slowDisk', 'fullDisk', 'failingDisk', 'bitFlip'];
/** Drawn apart, so that older worlds stay what they were. */
const LATER_FAULTS: readonly Fault[] = ['storeLoss', 'oldDisk'];
/** Splits are no fault of anybody's, but they come as suddenly. */
const SPLIT_SHARE = 0.25;
const SPLITS = 6;
/** Of the worlds with splits. */
const MERGE_SHARE = 0.7;
const MERGES = 8;
/** What an account's regions go through, in some worlds. */
const CHURN: readonly Fault[] = ['addRegion', 'removeRegion', 'failOver', 'takeOffline', 'restartServer'];
const CHURN_SHARE = 0.3;
/** Of the worlds with several write regions. */
const ROLE_SHARE = 0.25;
const ROLE_CHANGES = 10;
/** Needs quiet times and full segments: where it may strike, it tries often. */
const BIT_FLIP_SHARE = 0.3;
const LATER_FAULT_SHARE = 0.2;
/** Of links, in some worlds: all are cut at once, or laid anew. */
const REWIRINGS: readonly Fault[] = ['cutAll', 'relink'];
const REWIRING_SHARE = 0.15;
/** Of the long worlds with a merge procedure and no unique keys. */
const LONE_WRITER_SHARE = 0.4;
const BANK_SHARE = 0.3;
/** What quartz does, and what leases are said to bear. */
const DRIFT_PPM = { usual: 500, most: 10_000 } as const;

/**
 * Hybrid clocks accept times this far ahead; below half of it, clocks of two regions never differ by more.
 */
const DRIFT_LIMIT_MS = 60_000;

export function drawSwarm(random: SeededRandom, scale: Scale): Swarm {
  const world = varied(drawWorld(random, scale), random.split('variety'));
  // On an older disk, new writes get the numbers of old ones, by which transactions name their parts.
  const hasBank = random.split('bank').chance(BANK_SHARE) && !world.faults.has('oldDisk');
  return { ...world, hasBank };
}

type Variety =
  'hasBank' | 'level' | 'withRelaxing' | 'withInserts' | 'hasPatchShapes' | 'hasLoneWriter' | 'driftPpmMax';

/** What few worlds have each, drawn apart: all others stay what they were. */
function varied(world: Omit<Swarm, Variety>, random: SeededRandom): Swarm {
  const weights = { Session: 15, BoundedStaleness: 3, ConsistentPrefix: 1, Eventual: 1 };
  const level = random.weighted<Swarm['level']>(weights);
  const mayChain = world.conflicts === 'procedure' && world.uniqueValues === 0 && world.requests >= 1_000;
  const variety = {
    level,
    withRelaxing: random.chance(0.3) ? 0.2 : 0,
    withInserts: random.chance(0.15) ? 0.02 : 0,
    hasPatchShapes: random.chance(0.3),
    hasLoneWriter: mayChain && random.split('lone writer').chance(LONE_WRITER_SHARE),
    // Times to live are judged by clocks that are nearly right.
    driftPpmMax: random.chance(0.5) && world.defaultTtl === undefined ? DRIFT_PPM.most : DRIFT_PPM.usual,
  };
  const swarm: Swarm = { ...world, ...variety, hasBank: false };
  const deletes = random.chance(0.4) ? random.between(0.05, 0.4) : 0;
  if (world.account === 'strong' || world.account === 'bounded') {
    return { ...swarm, mix: { ...world.mix, delete: deletes } };
  }
  // Below Session clients send no tokens.
  const isSessionless = level === 'ConsistentPrefix' || level === 'Eventual';
  return isSessionless ? { ...swarm, tokens: 'anybody', withToken: 0 } : swarm;
}

/** The account's consistency level. */
export function levelOf({ account, level }: Swarm): ConsistencyLevel {
  if (account === 'strong') return 'Strong';
  if (account === 'bounded') return 'BoundedStaleness';
  return account === 'single' && level === 'BoundedStaleness' ? 'Session' : level;
}

/** Whether regions read under leases, and ask others when they hold none. */
export function needsLeases(swarm: Swarm): boolean {
  return levelOf(swarm) === 'Strong' || levelOf(swarm) === 'BoundedStaleness';
}

function drawWorld(random: SeededRandom, scale: Scale): Omit<Swarm, Variety> {
  const regions = REGIONS.slice(0, random.integer(...scale.regions));
  const skewMsMax = random.pick([0, 50, 2_000, 25_000, 3_600_000]);
  const clients = random.integer(1, 4);
  const length = random.split('length');
  const isLong = length.chance(scale.longShare);
  const requests = Math.round(random.integer(...scale.requests) * (isLong ? length.between(1.5, 3) : 1));
  const strikes = Math.round(random.split('strikes').logarithmic(Math.max(5, scale.strikesMin + 2), 80));
  const durationMs = random.logarithmic(...scale.durationMs);
  const faultMs = random.logarithmic(200, Math.min(20_000, durationMs / 4));
  // The retention of all versions outlasts a world, so only the other worlds trim their logs.
  const keepsHistory = random.split('history').chance(0.5);
  const hasFileLogs = random.chance(0.3);
  const account = random.weighted<AccountKind>({ multi: 7, single: 1, strong: 1, bounded: 1 });
  // At these levels `varied` draws them: the checkers of registers need worlds without.
  const deletes = account === 'strong' || account === 'bounded' ? [0] : [0, random.between(0.05, 0.4)];
  // Drawn apart, so that older worlds stay what they were.
  const policy = random.split('policy');
  const conflicts = policy.weighted<Swarm['conflicts']>({ lastWriter: 6, feed: 2, procedure: 2 });
  // Clocks that are far wrong leave nothing to be judged; nor do registers that end by themselves.
  const isTimed = policy.chance(0.25) && skewMsMax <= 2_000 && ['multi', 'single'].includes(account);
  return {
    regions,
    account,
    conflicts: account === 'multi' ? conflicts : 'lastWriter',
    // Their members say nothing of unique values, and an item that ends begins to count anew.
    withCount: isTimed ? 0 : policy.pick([0, 0, 0.1]),
    withSettle: policy.pick([0, 0.02, 0.1]),
    defaultTtl: isTimed ? policy.pick([-1, -1, policy.integer(2, 20)]) : undefined,
    memory: policy.pick(['tight', 'ample']),
    // Of several regions' writes to an array one wins: only one region's have an order.
    withLists: account === 'multi' || isTimed ? 0 : policy.pick([0, 0.1, 0.3]),
    topology: random.pick(TOPOLOGIES),
    conflictPath: random.pick(['/_ts', '/priority']),
    hasFileLogs,
    checkpointBytes: keepsHistory ? random.split('checkpoints').pick([0, 0, 50_000]) : 10 * requests,
    keepsTwoCheckpoints: random.split('kept checkpoints').chance(0.4),
    logKeepBytes: !keepsHistory && random.split('log limit').chance(0.3) ? 1_000 : undefined,
    throughput: random.pick([400, 400, 15_000, 25_000]),
    clients,
    requests,
    strikesMin: scale.strikesMin,
    strikes: scale.isPaced ? strikes : Number.POSITIVE_INFINITY,
    partitionKeys: random.integer(1, 4),
    // Where they end by themselves more of them, so that some are left alone for long enough.
    items: random.integer(1, 4) * (isTimed ? 4 : 1),
    thinkMs: (durationMs * regions.length * clients) / requests,
    mix: {
      create: random.between(0.05, 0.3),
      upsert: random.between(0.1, 0.5),
      replace: random.between(0, 0.4),
      patch: random.pick([0, random.between(0.1, 0.6)]),
      delete: random.pick(deletes),
      read: random.between(0.1, 0.4),
    },
    withIfMatch: random.pick([0, 0.3]),
    withToken: random.pick([0, 0.5, 1]),
    tokens: random.pick(['anybody', 'own']),
    link: { ...drawDelay(random), loss: 0, duplicate: 0, reorder: 0 },
    linkWhenDegraded: {
      ...drawDelay(random),
      loss: random.pick([0, random.between(0, 0.3)]),
      duplicate: random.pick([0, random.between(0, 0.5)]),
      reorder: random.pick([0, random.between(0, 0.5)]),
    },
    skewMs: regions.map(() => random.between(-skewMsMax, skewMsMax)),
    skewMsMax,
    ordeal: drawOrdeal(random.split('ordeal'), scale, durationMs),
    faults: drawFaults(random, { account, durationMs, faultMs, hasFileLogs, scale, strikes }),
    withBatch: random.pick([0, 0.1, 0.4]),
    withQuery: random.pick([0, 0.02, 0.1]),
    collectEveryMs: random.logarithmic(20, 5_000),
    faultMs,
    leavesLinksCut: account !== 'strong' && account !== 'bounded' && random.chance(0.3),
    keepsHistory,
    // Drawn last, so that seeds from before there were any have the worlds they had.
    uniqueValues: account === 'multi' && random.chance(0.3) ? random.integer(2, 8) : 0,
  };
}

function drawOrdeal(random: SeededRandom, { ordealShare }: Scale, durationMs: number): Ordeal | undefined {
  if (!random.chance(ordealShare)) return undefined;
  const kind = random.pick<Ordeal['kind']>(['pause', 'delay']);
  return { kind, atMs: random.between(0, durationMs / 2), ms: random.logarithmic(4_000, 120_000) };
}

function drawDelay(random: SeededRandom): { delayMs: number; jitterMs: number } {
  return { delayMs: random.logarithmic(1, 300), jitterMs: random.logarithmic(1, 500) };
}

interface FaultDraw {
  readonly account: AccountKind;
  readonly durationMs: number;
  readonly faultMs: number;
  readonly hasFileLogs: boolean;
  readonly scale: Scale;
  readonly strikes: number;
}

/** A few kinds of fault, as often as it takes for their strikes to fit into the time there is. */
function drawFaults(random: SeededRandom, draw: FaultDraw): Map<Fault, number> {
  const isThere = (fault: Fault) => draw.hasFileLogs || !DISK_FAULTS.includes(fault);
  const isLater = (fault: Fault) =>
    ['split', 'merge', ...LATER_FAULTS, 'changeRole', ...CHURN, ...REWIRINGS].includes(fault);
  const possible = FAULTS.filter((fault) => isThere(fault) && !isLater(fault));
  const { strikesMin, isPaced } = draw.scale;
  const fewest = strikesMin > 0 ? 2 : 0;
  const chosen = random.shuffled(possible).slice(0, random.integer(fewest, Math.ceil(possible.length / 2)));
  const drawn = random.logarithmic(Math.max(5, strikesMin), 80);
  const strikes = isPaced ? draw.strikes : drawn;
  const faults = new Map<Fault, number>();
  for (const fault of chosen) {
    // One kind strikes again only after its last strike is over.
    const everyMs = (draw.durationMs * chosen.length) / strikes;
    faults.set(fault, Math.max(50, everyMs - draw.faultMs) * random.between(0.5, 1.5));
  }
  const later = random.split('later');
  for (const fault of LATER_FAULTS) {
    const isChosen = later.chance(LATER_FAULT_SHARE);
    if (isChosen) faults.set(fault, Math.max(50, draw.durationMs / 8 - draw.faultMs));
  }
  if (draw.hasFileLogs && later.chance(BIT_FLIP_SHARE)) faults.set('bitFlip', draw.durationMs / 16);
  if (random.split('split').chance(SPLIT_SHARE)) faults.set('split', draw.durationMs / SPLITS);
  const hasMerges = faults.has('split') && random.split('merge').chance(MERGE_SHARE);
  if (hasMerges) faults.set('merge', draw.durationMs / MERGES);
  const rewiring = random.split('rewiring');
  for (const fault of REWIRINGS) if (rewiring.chance(REWIRING_SHARE)) faults.set(fault, draw.durationMs / 6);
  const churn = random.split('churn');
  if (churn.chance(CHURN_SHARE)) addChurn(faults, draw, churn);
  if (draw.account === 'multi' && random.split('roles').chance(ROLE_SHARE))
    faults.set('changeRole', draw.durationMs / ROLE_CHANGES);
  return faults;
}

/** Regions come and go, and the write region moves, a few times each. */
export function addChurn(
  faults: Map<Fault, number>,
  { account, durationMs }: Pick<FaultDraw, 'account' | 'durationMs'>,
  chance: SeededRandom,
): void {
  for (const fault of CHURN) {
    if (fault === 'failOver' && account === 'multi') continue;
    if (chance.chance(0.6)) faults.set(fault, durationMs / chance.between(2, 10));
  }
  // Whoever takes over may not have lost what it was known to have.
  if (faults.has('takeOffline')) faults.delete('oldDisk');
}

/** Whether all clocks together stay within what hybrid clocks make good. */
export function isTimeCausal(swarm: Swarm): boolean {
  return 2 * swarm.skewMsMax < DRIFT_LIMIT_MS && !swarm.faults.has('drift');
}

/** After these nothing is as it was: rare mistakes hide where several of them meet. */
const UPHEAVALS: readonly Fault[] = [
  ...CHURN,
  ...LATER_FAULTS,
  'changeRole',
  'wipe',
  'bitFlip',
  'split',
  'merge',
];

/** A guess at how likely a world is to find what others have not; only for comparing. */
export function hardshipOf(swarm: Swarm): number {
  const { faults, account, conflicts, uniqueValues, ordeal } = swarm;
  const rules = [
    account !== 'multi' || needsLeases(swarm),
    conflicts !== 'lastWriter',
    uniqueValues > 0,
    ordeal !== undefined,
  ];
  const upheavals = UPHEAVALS.filter((fault) => faults.has(fault));
  return faults.size + 3 * (upheavals.length + rules.filter(Boolean).length);
}
