/** The CPU, memory and disk of the nodes, or of a server's one process and its regions. */
import type { ResourceUse } from '../runtime/index.ts';
import { type Aggregation, EMPTY, type MetricName } from './catalogue.ts';
import { type History, pointTimes, type TimeSpan } from './history.ts';
import { aggregate, summaryOf } from './summary.ts';
import type { Row, Samples } from './tier.ts';

export interface NodeResources extends ResourceUse {
  /** The node's address. Undefined for the one process of all regions, whose folder is the region's. */
  readonly node?: string;
}

/** A shorter time would give a CPU figure that is mostly the cost of asking. */
const CPU_MS_MIN = 1000;

const FIGURES = {
  cpuPercent: ['CpuUsage', 'Average'],
  memoryBytes: ['MemoryUsage', 'Maximum'],
  diskBytes: ['DiskUsage', 'Maximum'],
  freeBytes: ['DiskFree', 'Minimum'],
} as const satisfies Record<string, [MetricName, Aggregation]>;

export class ResourceSampler {
  /** By node: the reading from which its next CPU figure counts. */
  readonly #baselines = new Map<string, ResourceUse>();

  sample(readings: readonly (readonly [region: string, NodeResources])[]): Samples {
    const samples = new Map<MetricName, Row[]>();
    const add = (name: MetricName, labels: string[], value: number | undefined): void => {
      if (value !== undefined) samples.getOrInsert(name, []).push([labels, summaryOf(value)]);
    };
    for (const [region, use] of readings) {
      const { node = EMPTY } = use;
      const process = [node === EMPTY ? EMPTY : region, node];
      add('CpuUsage', process, this.#cpuPercent(node, use));
      add('MemoryUsage', process, use.residentBytes);
      add('DiskUsage', [region, node], use.diskBytes);
      add('DiskFree', process, use.freeBytes);
    }
    return samples;
  }

  #cpuPercent(node: string, now: ResourceUse): number | undefined {
    const before = this.#baselines.getOrInsert(node, now);
    const [cpuMs, elapsedMs] = [now.cpuMs - before.cpuMs, now.uptimeMs - before.uptimeMs];
    const hasRestarted = cpuMs < 0 || elapsedMs < 0;
    if (!hasRestarted && elapsedMs < CPU_MS_MIN) return undefined;
    this.#baselines.set(node, now);
    return hasRestarted ? undefined : (100 * cpuMs) / elapsedMs;
  }
}

/** One line of a chart. `region` is null for the process of all regions, and `node` in such a process. */
interface ResourceLine {
  readonly region: string | null;
  readonly node: string | null;
  readonly values: (number | null)[];
}

/** The member `resources` of `GET /slas`. Each line has a value for each of `times`. */
export function resourceReport(
  history: History,
  span: Required<TimeSpan>,
): { times: number[]; lines: Record<string, ResourceLine[]> } {
  const times = pointTimes(span);
  const named = (label = EMPTY) => (label === EMPTY ? null : label);
  const lines = Object.entries(FIGURES).map(([figure, [metric, aggregation]]) => [
    figure,
    history.query(metric, { ...span, splitBy: ['Region', 'Node'] }).map(({ labels, points }) => ({
      region: named(labels[0]),
      node: named(labels[1]),
      values: times.map((time) => aggregate(metric, points.get(time), aggregation)),
    })),
  ]);
  return { times, lines: Object.fromEntries(lines) };
}
