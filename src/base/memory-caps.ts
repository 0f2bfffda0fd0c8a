/**
 * Every limit on the memory of this process, and how it follows from `--memory` (decision 201). The shares of
 * what is kept add up to about half. Those of running requests overlap, because they seldom peak together.
 */
const MIB = 2 ** 20;

/** What a process takes with its code loaded and no data. */
export const PROCESS_BASE_BYTES = 128 * MIB;

export interface MemoryBudget {
  /** For all processes of the server, which share it equally. */
  readonly bytes: number;
  readonly processes: number;
  /** The regions or shards in this process. */
  readonly regions: number;
  /** Set by `--memory`, as opposed to the limit of a container. */
  readonly isExplicit: boolean;
}

interface Cap {
  /** Without a budget. Only the caps of a server can exceed it, under an explicit one. */
  readonly mib: number;
  /** Of the budget beyond `PROCESS_BASE_BYTES`, and for what is kept also beyond `TRANSIENT_BYTES`. */
  readonly share: number;
  readonly of: 'server' | 'process' | 'region';
  /** A lower cap only slows requests down, so it shrinks under memory pressure. */
  readonly isElastic?: true;
}

/** Caches and buffers, which fill up and stay full. */
const KEPT = {
  itemCache: { mib: 512, share: 0.15, of: 'server' },
  vectors: { mib: 1024, share: 0.2, of: 'server' },
  dirtyItems: { mib: 96, share: 0.08, of: 'process' },
  storeCache: { mib: 256, share: 0.06, of: 'process' },
  spareBuffers: { mib: 32, share: 0.04, of: 'process' },
  objectCache: { mib: 96, share: 0.05, of: 'process' },
  standbyCache: { mib: 64, share: 0.02, of: 'process' },
  remoteLogTails: { mib: 128, share: 0.03, of: 'process' },
  logTail: { mib: 16, share: 0.03, of: 'region' },
  logOffsets: { mib: 8, share: 0.01, of: 'region' },
  sendWindow: { mib: Infinity, share: 0.02, of: 'region' },
  sharedChunks: { mib: 16, share: 0.02, of: 'region' },
  recentRows: { mib: 64, share: 0.02, of: 'region' },
  hopCache: { mib: 64, share: 0.04, of: 'region' },
} satisfies Record<string, Cap>;

const CAPS = {
  ...KEPT,
  carryOvers: { mib: 32, share: 0.03, of: 'region' },
  earlierVersions: { mib: 128, share: 0.2, of: 'region' },
  queries: { mib: 512, share: 0.2, of: 'process' },
  traversals: { mib: 384, share: 0.5, of: 'region' },
  transactions: { mib: 256, share: 0.4, of: 'region' },
  cursors: { mib: 512, share: 0.5, of: 'region' },
  scripts: { mib: 256, share: 0.2, of: 'process' },
  largeRequests: { mib: Infinity, share: 0.03, of: 'process', isElastic: true },
  stage: { mib: 100, share: 0.03, of: 'process', isElastic: true },
  page: { mib: 4, share: 0.003, of: 'process', isElastic: true },
} satisfies Record<string, Cap>;

const USABLE_BYTES_MIN = 32 * MIB;
/** What full load takes outside all caps: buffers in transit, garbage, and the allocator's free memory. */
const TRANSIENT_BYTES = 192 * MIB;
const PRESSURE_DIVISOR = 4;

type MemoryUse = keyof typeof CAPS;

/** A server sets the budget before it opens its regions, and then keeps `isUnderPressure` current. */
export const processMemory: {
  budget: MemoryBudget | undefined;
  isUnderPressure: boolean;
  /** Measures the process now, and collects garbage if that is due. */
  sample?: (copiedBytes: number) => void;
} = {
  budget: undefined,
  isUnderPressure: false,
};

/** The bytes that one use may take now. */
export function memoryCap(use: MemoryUse, { budget, isUnderPressure } = processMemory): number {
  const { mib, share, of, isElastic }: Cap = CAPS[use];
  if (budget === undefined) return mib * MIB;
  const usable = Math.max(USABLE_BYTES_MIN, budget.bytes / budget.processes - PROCESS_BASE_BYTES);
  const room = use in KEPT ? Math.max(usable / 2, usable - TRANSIENT_BYTES) : usable;
  const scale = of === 'server' ? budget.processes : of === 'region' ? 1 / budget.regions : 1;
  const bytes = Math.floor((room * share * scale) / (isElastic && isUnderPressure ? PRESSURE_DIVISOR : 1));
  return of === 'server' && budget.isExplicit ? bytes : Math.min(mib * MIB, bytes);
}

/** Call it before a value is copied. One turn can copy a large value often enough to pass the budget. */
export function beforeCopying(bytes: number): void {
  if (bytes >= 4 * MIB) processMemory.sample?.(bytes);
}

/** Whether work that may take a few hundred megabytes at once must wait for other such work. */
export function isMemoryTight({ budget, isUnderPressure } = processMemory): boolean {
  return isUnderPressure || (budget !== undefined && isSmallBudget(budget.bytes / budget.processes));
}

/** Whether a process with this budget spends CPU to save memory. */
export function isSmallBudget(bytes: number): boolean {
  return bytes < 1024 * MIB;
}
