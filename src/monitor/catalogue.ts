/** The metrics that have a history. Names and dimensions are Azure Monitor's, where it has the metric. */
import { DatabaseError } from '../errors/index.ts';

export const AGGREGATIONS = ['Count', 'Total', 'Average', 'Minimum', 'Maximum'] as const;
export type Aggregation = (typeof AGGREGATIONS)[number];

export interface MetricDefinition {
  /**
   * `events`: one value for each event. `ratio`: 100 or 0 for each request, read as their average. `latency`:
   * a histogram, read as its P99. `gauge`: a sampled value. `size`: a gauge that adds up over its series.
   */
  readonly kind: 'events' | 'ratio' | 'latency' | 'gauge' | 'size';
  readonly unit: 'Count' | 'Percent' | 'MilliSeconds' | 'Bytes';
  readonly dimensions: readonly string[];
  readonly description: string;
}

/** Azure Monitor's value for a dimension that does not apply. */
export const EMPTY = '<empty>';

const RESOURCE = ['DatabaseName', 'CollectionName'];
const REQUEST = ['Region', ...RESOURCE, 'OperationType', 'StatusCode'];
const RANGE = ['Region', ...RESOURCE, 'PartitionKeyRangeId'];
const DISCARD = ['Region', ...RESOURCE, 'Cause'];
const KIND = ['Region', 'OperationKind'];
const NODE = ['Region', 'Node'];
const PAIR = ['SourceRegion', 'TargetRegion'];

function metric(
  kind: MetricDefinition['kind'],
  unit: MetricDefinition['unit'],
  dimensions: readonly string[],
  description: string,
): MetricDefinition {
  return { kind, unit, dimensions, description };
}

export const METRICS = {
  ServiceAvailability: metric('ratio', 'Percent', KIND, 'Requests that neither failed nor timed out.'),
  LatencyP99: metric('latency', 'MilliSeconds', KIND, 'P99 latency of point operations up to 1 KB.'),
  QueryLatencyP99: metric('latency', 'MilliSeconds', ['Region'], 'P99 latency of a page of a query.'),
  ThroughputCompliance: metric('ratio', 'Percent', ['Region'], 'Requests not throttled within their budget.'),
  ConsistencyCompliance: metric('ratio', 'Percent', ['Region'], 'Probe reads that met their guarantees.'),
  SkippedProbes: metric('events', 'Count', ['Region'], 'Probe reads that the prober could not make.'),
  ReplicationLatency: metric('latency', 'MilliSeconds', PAIR, 'P99 time until a write is replicated.'),
  ReplicationLag: metric('gauge', 'MilliSeconds', PAIR, 'Age of the oldest unreplicated write.'),
  RegionUp: metric('ratio', 'Percent', ['Region'], 'Health checks that the region answered.'),
  RegionFailover: metric('events', 'Count', [], 'Changes of the first region.'),
  BackupAge: metric('gauge', 'MilliSeconds', [], 'Time since the end of the newest backup.'),
  BackupDelay: metric('gauge', 'MilliSeconds', [], 'Time for which the next backup is overdue.'),
  DiscardedWrites: metric('events', 'Count', DISCARD, 'Acknowledged writes that lost to other writes.'),
  TotalRequests: metric('events', 'Count', REQUEST, "Clients' requests on items."),
  TotalRequestUnits: metric('events', 'Count', REQUEST, 'Request units consumed.'),
  ThrottledRequests: metric('events', 'Count', ['Region', ...RESOURCE], 'Requests refused with 429.'),
  PartitionThrottledRequests: metric('events', 'Count', RANGE, 'Operations refused by the budget.'),
  NormalizedRUConsumption: metric('gauge', 'Percent', RANGE, 'Use of the budget in the busiest second.'),
  MaxRUsPerSecond: metric('gauge', 'Count', RANGE, 'Request units consumed in the busiest second.'),
  ProvisionedThroughput: metric('size', 'Count', RESOURCE, 'RU/s provisioned, or currently scaled to.'),
  AutoscaleMaxThroughput: metric('size', 'Count', RESOURCE, 'The upper limit of autoscale, in RU/s.'),
  DataUsage: metric('size', 'Bytes', RANGE, 'Size of the items as JSON.'),
  DocumentCount: metric('size', 'Count', RANGE, 'Number of items.'),
  PhysicalPartitionCount: metric('size', 'Count', RESOURCE, 'Number of partition key ranges.'),
  CpuUsage: metric('gauge', 'Percent', NODE, 'CPU time of a process, as a share of one core.'),
  MemoryUsage: metric('gauge', 'Bytes', NODE, 'Resident memory of a process.'),
  DiskUsage: metric('gauge', 'Bytes', NODE, 'Size of the files of a node, or of a region on one server.'),
  DiskFree: metric('gauge', 'Bytes', NODE, 'Free space on the disk of those files.'),
} as const;

export type MetricName = keyof typeof METRICS;
export const METRIC_NAMES = Object.keys(METRICS) as readonly MetricName[];

/** The aggregation that applies when a query or an alert names none. */
export function primaryAggregation(name: MetricName): Aggregation {
  const { kind } = METRICS[name];
  if (kind === 'events') return name === 'TotalRequestUnits' ? 'Total' : 'Count';
  return kind === 'ratio' || kind === 'latency' ? 'Average' : 'Maximum';
}

/** The member of `names` that equals `given`, ignoring case. @throws DatabaseError `BadRequest` */
export function oneOf<T extends string>(names: readonly T[], given: unknown, what: string): T {
  const found = names.find((name) => typeof given === 'string' && name.toLowerCase() === given.toLowerCase());
  if (found !== undefined) return found;
  const message = `${JSON.stringify(given)} is not a valid ${what}. Valid: ${names.join(', ') || 'none'}.`;
  throw new DatabaseError('BadRequest', message);
}
