import type { AlertRule } from './alert-rule.ts';

/** A rule began or ceased to fire. Times are Unix milliseconds. */
export interface AlertEvent {
  readonly id: string;
  readonly time: number;
  readonly rule: string;
  readonly state: 'firing' | 'resolved';
  /** One for each condition. */
  readonly values: readonly (number | null)[];
}

/** The webhook body, in Azure Monitor's common alert schema. An alert keeps its id until it is resolved. */
export function notificationOf(account: string, rule: AlertRule, event: AlertEvent, firedMs: number): string {
  const isResolved = event.state === 'resolved';
  const essentials = {
    alertId: `${account}/${rule.name}/${firedMs}`,
    alertRule: rule.name,
    severity: `Sev${rule.severity}`,
    signalType: 'Metric',
    monitorCondition: isResolved ? 'Resolved' : 'Fired',
    monitoringService: 'Platform',
    configurationItems: [account],
    firedDateTime: new Date(firedMs).toISOString(),
    ...(isResolved && { resolvedDateTime: new Date(event.time).toISOString() }),
  };
  const allOf = rule.conditions.map(({ metric, operator, threshold, aggregation, dimensions }, index) => ({
    metricName: metric,
    operator,
    threshold: String(threshold),
    timeAggregation: aggregation,
    dimensions: Object.entries(dimensions).map(([name, values]) => ({ name, value: values.join(',') })),
    metricValue: event.values[index],
  }));
  const alertContext = {
    conditionType: 'SingleResourceMultipleMetricCriteria',
    condition: { windowSize: `PT${rule.windowSeconds}S`, allOf },
  };
  return JSON.stringify({ schemaId: 'azureMonitorCommonAlertSchema', data: { essentials, alertContext } });
}
