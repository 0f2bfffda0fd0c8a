/** `/slas`, `/slow`, `/running`, `/events` and `/alerts`. */

import type { Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  METRIC_NAMES,
  METRICS,
  MINUTE_MS,
  type Monitor,
  parseAlertRule,
  RETENTION_MS,
  SLOW_OPERATIONS_MAX,
  slaReport,
} from '../../monitor/index.ts';
import type { Deployment } from './deployment.ts';
import { loadReport } from './load-report.ts';

export interface MonitorCall {
  readonly monitor: Monitor;
  readonly deployment: Deployment;
  readonly query: URLSearchParams;
  /** The rule's name, or the operation's id, in the path. */
  readonly name: string;
  readonly body: Json | undefined;
}

const MINUTES_DEFAULT = 30;
const MINUTES_MAX = RETENTION_MS / MINUTE_MS;

export const MONITOR_ROUTES: readonly (readonly [
  method: string,
  RegExp,
  (call: MonitorCall) => Promise<object>,
])[] = [
  ['GET', /^\/slas$/, showSlas],
  ['GET', /^\/slow$/, listSlow],
  ['GET', /^\/running$/, listRunning],
  ['DELETE', /^\/running\/([^/]+)$/, cancelRunning],
  ['GET', /^\/events$/, listEvents],
  ['GET', /^\/alerts$/, listAlerts],
  ['GET', /^\/alerts\/([^/]+)$/, showAlert],
  ['PUT', /^\/alerts\/([^/]+)$/, putAlert],
  ['DELETE', /^\/alerts\/([^/]+)$/, deleteAlert],
];

async function showSlas({ monitor, query }: MonitorCall): Promise<object> {
  const minutes = Number(query.get('minutes') ?? MINUTES_DEFAULT);
  if (!(minutes >= 1 && minutes <= MINUTES_MAX))
    throw new DatabaseError('BadRequest', `minutes must be a number from 1 to ${MINUTES_MAX}`);
  await monitor.refresh();
  const report = slaReport(monitor, minutes * MINUTE_MS);
  return { ...report, load: loadReport(monitor, query, minutes * MINUTE_MS, report.stepSeconds * 1000) };
}

async function listSlow({ deployment, monitor, query }: MonitorCall): Promise<object> {
  const limit = Number(query.get('limit') ?? SLOW_OPERATIONS_MAX);
  if (!Number.isInteger(limit) || limit < 1 || limit > SLOW_OPERATIONS_MAX)
    throw new DatabaseError('BadRequest', `limit must be an integer from 1 to ${SLOW_OPERATIONS_MAX}`);
  const lists = deployment.regions.map(async (region) =>
    (await deployment.slowOperations(region)).map((operation) => ({ region, ...operation })),
  );
  const operations = (await Promise.all(lists)).flat().sort((a, b) => b.time - a.time);
  return { thresholdMs: monitor.slowThresholdMs, operations: operations.slice(0, limit) };
}

async function listRunning({ deployment }: MonitorCall): Promise<object> {
  const lists = deployment.regions.map(async (region) =>
    (await deployment.runningOperations(region)).map((operation) => ({ region, ...operation })),
  );
  return { operations: (await Promise.all(lists)).flat().sort((a, b) => b.durationMs - a.durationMs) };
}

async function cancelRunning({ deployment, name: id }: MonitorCall): Promise<object> {
  const outcomes = await Promise.all(
    deployment.regions.map((region) => deployment.cancelOperation(region, id)),
  );
  if (outcomes.includes(true)) return { cancelled: id };
  throw new DatabaseError('NotFound', 'The operation has ended, or cannot be cancelled.');
}

async function listEvents({ monitor }: MonitorCall): Promise<object> {
  return { events: monitor.events };
}

async function listAlerts({ monitor }: MonitorCall): Promise<object> {
  await monitor.refresh();
  await monitor.alerts.evaluate();
  const { rules, events } = monitor.alerts;
  return { metrics: METRIC_NAMES.map((name) => ({ name, ...METRICS[name] })), rules, events };
}

async function showAlert({ monitor, name }: MonitorCall): Promise<object> {
  const rule = monitor.alerts.rules.find((one) => one.name === name);
  if (rule === undefined) throw noSuchRule(name);
  return rule;
}

async function putAlert(call: MonitorCall): Promise<object> {
  const rule = parseAlertRule(call.name, call.body);
  await call.monitor.refresh();
  await call.monitor.alerts.put(rule);
  return showAlert(call);
}

async function deleteAlert({ monitor, name }: MonitorCall): Promise<object> {
  if (!(await monitor.alerts.delete(name))) throw noSuchRule(name);
  return {};
}

function noSuchRule(name: string): DatabaseError {
  return new DatabaseError('NotFound', `There is no alert rule '${name}'.`);
}
