/** The shape of an alert rule, and its validation from a request's JSON. */

import { isJsonObject, type Json, type JsonObject } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import {
  AGGREGATIONS,
  type Aggregation,
  METRIC_NAMES,
  METRICS,
  type MetricName,
  oneOf,
  primaryAggregation,
} from './catalogue.ts';
import { DAY_MS, type Dimensions, SAMPLE_MS } from './history.ts';

export const OPERATORS = {
  GreaterThan: (value: number, threshold: number) => value > threshold,
  GreaterThanOrEqual: (value: number, threshold: number) => value >= threshold,
  LessThan: (value: number, threshold: number) => value < threshold,
  LessThanOrEqual: (value: number, threshold: number) => value <= threshold,
  Equals: (value: number, threshold: number) => value === threshold,
};

export interface Condition {
  readonly metric: MetricName;
  readonly aggregation: Aggregation;
  readonly operator: keyof typeof OPERATORS;
  readonly threshold: number;
  /** A dimension with the value `*` is checked separately for each of its values. */
  readonly dimensions: Dimensions;
  readonly excluded: Dimensions;
}

/** Fires while all conditions hold over the last `windowSeconds`. */
export interface AlertRule {
  readonly name: string;
  readonly enabled: boolean;
  readonly severity: number;
  readonly windowSeconds: number;
  readonly conditions: readonly Condition[];
  readonly webhooks: readonly string[];
  /** The Azure Monitor resource that the rule was made from, if any. */
  readonly resource?: JsonObject;
}

const NAME = /^[^\p{Cc}/]{1,260}$/u;
const LIST_MAX = 10;
const RULE_CHARACTERS_MAX = 16_384;

/** @throws DatabaseError `BadRequest` */
export function parseAlertRule(name: string, body: Json | undefined): AlertRule {
  demand(NAME.test(name), 'A rule name has 1 to 260 characters, without slashes or control characters.');
  demand(name.trim() !== '', 'A rule name must not be blank.');
  demand(isJsonObject(body), 'The body must be a JSON object.');
  demand(JSON.stringify(body).length <= RULE_CHARACTERS_MAX, 'A rule takes at most 16 KiB.');
  // A rule may be sent back as it was read.
  const readOnly = ['name', 'state', 'since', 'values', 'resource'];
  demandOnly(body, ['conditions', 'windowSeconds', 'webhooks', 'enabled', 'severity', ...readOnly]);
  const { enabled = true, severity = 3, windowSeconds = 300, conditions, webhooks = [] } = body;
  demand(typeof enabled === 'boolean', 'enabled must be true or false.');
  return {
    name,
    enabled,
    severity: integerIn(severity, 'severity', 0, 4),
    windowSeconds: integerIn(windowSeconds, 'windowSeconds', SAMPLE_MS / 1000, DAY_MS / 1000),
    conditions: listOf(conditions, 'conditions', 1).map(parseCondition),
    webhooks: [...new Set(listOf(webhooks, 'webhooks', 0).map(parseWebhook))],
  };
}

/** @throws DatabaseError `BadRequest` unless the value is an HTTP or HTTPS URL. */
export function parseWebhook(url: Json | undefined): string {
  const isValid = typeof url === 'string' && /^https?:\/\//i.test(url) && URL.canParse(url);
  demand(isValid, 'A webhook must be an http:// or https:// URL.');
  return url;
}

function parseCondition(body: Json): Condition {
  demand(isJsonObject(body), 'A condition must be an object.');
  demandOnly(body, ['metric', 'aggregation', 'operator', 'threshold', 'dimensions', 'excluded']);
  const metric = oneOf(METRIC_NAMES, body.metric, 'metric');
  const { threshold } = body;
  demand(typeof threshold === 'number' && Number.isFinite(threshold), 'threshold must be a number.');
  return {
    metric,
    aggregation: oneOf(AGGREGATIONS, body.aggregation ?? primaryAggregation(metric), 'aggregation'),
    operator: oneOf(Object.keys(OPERATORS) as Condition['operator'][], body.operator, 'operator'),
    threshold,
    dimensions: parseDimensions(metric, body.dimensions),
    excluded: parseDimensions(metric, body.excluded),
  };
}

function parseDimensions(metric: MetricName, body: Json = {}): Dimensions {
  demand(isJsonObject(body), 'Dimensions must be an object of lists.');
  const entries = Object.entries(body).map(([name, given]) => {
    const values = listOf(given, name, 1);
    demand(
      values.every((value) => typeof value !== 'object'),
      `The values of ${name} must be strings.`,
    );
    return [oneOf(METRICS[metric].dimensions, name, `dimension of ${metric}`), values.map(String)];
  });
  return Object.fromEntries(entries);
}

function listOf(value: Json | undefined, name: string, lengthMin: number): readonly Json[] {
  const isValid = Array.isArray(value) && value.length >= lengthMin && value.length <= LIST_MAX;
  demand(isValid, `${name} must be a list of ${lengthMin} to ${LIST_MAX} entries.`);
  return value;
}

function integerIn(value: Json, name: string, min: number, max: number): number {
  const isValid = typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
  demand(isValid, `${name} must be an integer from ${min} to ${max}.`);
  return value;
}

function demandOnly(body: JsonObject, names: readonly string[]): void {
  for (const name of Object.keys(body)) demand(names.includes(name), `Unknown property '${name}'.`);
}

function demand(isValid: boolean, message: string): asserts isValid {
  if (!isValid) throw new DatabaseError('BadRequest', message);
}
