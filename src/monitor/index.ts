/** An account's metrics history, SLA figures, alerts and slow operations. */

export { type AlertRule, parseAlertRule, parseWebhook } from './alert-rule.ts';
export {
  AGGREGATIONS,
  type Aggregation,
  METRIC_NAMES,
  METRICS,
  type MetricName,
  oneOf,
  primaryAggregation,
} from './catalogue.ts';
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
export { namesOf } from './sampler.ts';
export { containerUsages, slaReport } from './sla-report.ts';
export {
  type OperationReport,
  SHAPE_LENGTH_MAX,
  SLOW_OPERATIONS_MAX,
  SlowLog,
  type SlowOperation,
} from './slow-log.ts';
export { aggregate, percentile, type Summary } from './summary.ts';
