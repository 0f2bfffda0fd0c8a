/**
 * An account's metrics history, SLA figures, alerts and slow operations.
 *
 * Operators need weeks of history and alerts on it, without slowing requests and in bounded memory. So
 * regions keep only cumulative counters and histograms, and the monitor is on no data path:
 *
 * - `monitor.ts` reads every region each 10 seconds, and `sampler.ts` turns the differences between two
 *   readings into samples of the metrics in `catalogue.ts`.
 * - A sample is a `Summary` (`summary.ts`): a count, total, minimum, maximum and perhaps a histogram.
 *   Summaries can be merged over time and over dimensions, which percentiles cannot.
 * - `history.ts` keeps them at three resolutions: 10 seconds for an hour, a minute for a day, and an hour for
 *   35 days.
 * - `alerts.ts` evaluates rules on that history, and calls webhooks at least once from a durable outbox.
 * - `backups.ts` knows the age of the backup, and which containers were dropped.
 * - `sla-report.ts` computes the SLA figures from the same history.
 *
 * `slow-log.ts` stands apart: the APIs report their slow operations to it directly. It also passes every
 * request to `telemetry`, which exports spans and metrics over OTLP if the process has an endpoint. Its
 * ledger in `costs` adds up all requests for `orrery report`.
 *
 * Read `monitor.ts` first, then `history.ts`.
 */

export { type AlertRule, parseAlertRule, parseWebhook } from './alert-rule.ts';
export type { BackupPolicy } from './backups.ts';
export {
  AGGREGATIONS,
  type Aggregation,
  METRIC_NAMES,
  METRICS,
  type MetricName,
  oneOf,
  primaryAggregation,
} from './catalogue.ts';
export { costReportOf } from './costs/combine.ts';
export {
  type CostOutcome,
  KEYS_PER_REQUEST_MAX,
  keepsMost,
  type LedgerMode,
  type RecordedCosts,
  scanByReads,
} from './costs/cost-ledger.ts';
export {
  COST_MODEL,
  type CostApi,
  type CostReport,
  type OperationCosts,
  roundedUnits,
  unitsPerRequest,
} from './costs/cost-report.ts';
export { homeCommand, type ReportCell, type ReportTable, reportTables } from './costs/report-tables.ts';
export { type Documents, Files } from './files.ts';
export {
  DAY_MS,
  type Dimensions,
  HOUR_MS,
  MINUTE_MS,
  pointTimes,
  RETENTION_MS,
  type Series,
  type TimeSpan,
} from './history.ts';
export { type Monitor, type MonitorOptions, openMonitor } from './monitor.ts';
export { type OperationReport, SHAPE_LENGTH_MAX } from './operation-report.ts';
export {
  type Lag,
  NO_LAG,
  type PairLag,
  type RangeProgress,
  ReplicationLags,
  rangeKey,
} from './replication-lags.ts';
export {
  type EndedRequest,
  type Ending,
  isOwnLimit,
  REFUSED_CONNECTION,
  type RequestKind,
  unservedRequest,
} from './requests/ended-request.ts';
export { type DescribedResponse, RequestCounter } from './requests/request-counter.ts';
export {
  CANCELLED_MESSAGE,
  isCancellation,
  type RunningFacts,
  type RunningOperation,
} from './running-operations.ts';
export { namesOf } from './sampler.ts';
export { containerUsages, slaReport } from './sla-report.ts';
export {
  type ListenerCounts,
  SLOW_OPERATIONS_MAX,
  SlowLog,
  type SlowOperation,
} from './slow-log.ts';
export { aggregate, percentile, type Summary } from './summary.ts';
export { activeTelemetry, startTelemetry } from './telemetry/active-telemetry.ts';
export type {
  Labels,
  MetricFamily,
  OtlpProtocol,
  Telemetry,
  TelemetrySettings,
} from './telemetry/telemetry.ts';
