import { type MemoryBudget, PROCESS_BASE_BYTES, type Settings } from '../base/index.ts';

const MIB = 2 ** 20;
/** What a region or shard needs to flush, compact and replicate under load. */
const REGION_BYTES_MIN = 64 * MIB;

class SmallBudgetError extends Error {
  override name = 'SmallBudgetError';
}

interface Layout {
  /** All copies of all shards. */
  readonly regions: number;
  /** Whether each of them has a process, beside the supervisor's. */
  readonly hasChildren: boolean;
  readonly containerBytes: number | undefined;
}

/** `--memory`, or else the container's limit. @throws SmallBudgetError if `--memory` is too small. */
export function chooseMemoryBudget(
  { memoryBytes, cacheBytes = 0, vectorBytes = 0 }: Partial<Settings>,
  { regions, hasChildren, containerBytes }: Layout,
  warn: (line: string) => void,
): MemoryBudget | undefined {
  const bytes = memoryBytes ?? containerBytes;
  if (bytes === undefined) return undefined;
  const isExplicit = memoryBytes !== undefined;
  const processes = hasChildren ? regions + 1 : 1;
  const least = processes * PROCESS_BASE_BYTES + regions * REGION_BYTES_MIN;
  const name = `${isExplicit ? '--memory' : "the container's memory limit"} of ${megabytes(bytes)}`;
  if (bytes < least) {
    const users = hasChildren ? `${processes} processes` : regions === 1 ? 'a region' : `${regions} regions`;
    const problem = `${name} is too small for ${users}; give at least ${megabytes(least)}`;
    if (isExplicit) throw new SmallBudgetError(problem);
    warn(problem);
  } else if (bytes < least + cacheBytes + vectorBytes)
    warn(`--cache-size and --vector-memory can take the server beyond ${name}`);
  if (containerBytes !== undefined && bytes > containerBytes)
    warn(`${name} exceeds the container's limit of ${megabytes(containerBytes)}`);
  return { bytes, processes, regions: hasChildren ? 1 : regions, isExplicit };
}

function megabytes(bytes: number): string {
  return `${Math.floor(bytes / MIB)}MB`;
}
