/** Alert rules, and the dialog that creates and edits one. */
import { manage } from '../api/http.ts';
import type { Container } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import type { Option } from '../ui/parts.tsx';

type Dimensions = Record<string, string[]>;

export interface Condition {
  metric: string;
  operator: string;
  threshold: number;
  dimensions?: Dimensions;
  excluded?: Dimensions;
}

export interface Rule {
  name: string;
  enabled: boolean;
  windowSeconds: number;
  conditions: Condition[];
  webhooks: string[];
  state: 'ok' | 'firing';
  values: (number | null)[];
  /** Present if Azure Monitor's API made the rule. */
  resource?: object;
}

export interface Delivery {
  url: string;
  state: 'pending' | 'delivered' | 'failed';
  attempts: number;
  /** Of the latest attempt. */
  error?: string;
}

export interface AlertList {
  metrics: { name: string; unit: string; description: string; dimensions: string[] }[];
  rules: Rule[];
  events: { time: number; rule: string; state: string; deliveries: Delivery[] }[];
}

export const OPERATORS: Record<string, string> = {
  GreaterThan: '>',
  GreaterThanOrEqual: '≥',
  LessThan: '<',
  LessThanOrEqual: '≤',
  Equals: '=',
};

export const rulePath = (name: string) => `alerts/${encodeURIComponent(name)}`;

/** The value of the dialog's choice of container. */
function scopeOf({ DatabaseName, CollectionName }: Dimensions = {}): string {
  return DatabaseName || CollectionName ? JSON.stringify({ DatabaseName, CollectionName }) : '';
}

function scopeOptions(containers: Container[], current: string): Option[] {
  const scopes = new Map([['', 'All containers']]);
  for (const { database, container } of containers)
    scopes.set(
      scopeOf({ DatabaseName: [database], CollectionName: [container] }),
      `${database} / ${container}`,
    );
  if (!scopes.has(current)) scopes.set(current, Object.values(JSON.parse(current)).join(' / '));
  return [...scopes];
}

function noteOn(rule: Rule | undefined): string | undefined {
  const notes = [
    (rule?.conditions.length ?? 0) > 1 && 'This form changes the first condition. The others stay.',
    rule?.resource && 'Azure Monitor made this rule. Once it is saved here, az no longer lists it.',
  ];
  return notes.filter(Boolean).join(' ') || undefined;
}

/** Edits `rule`, or creates one. What the form does not show stays as it is. */
export function askForRule({ metrics, rules }: AlertList, containers: Container[], rule?: Rule): void {
  const [first, ...further] = rule?.conditions ?? [];
  const metricOf = (name: string) => metrics.find((one) => one.name === name);
  const hasContainers = (name: string) => metricOf(name)?.dimensions.includes('CollectionName') === true;
  const oldScope = scopeOf(first?.dimensions);
  ask({
    title: rule ? `Edit the rule ${rule.name}` : 'New alert rule',
    text: noteOn(rule),
    action: rule ? 'Save' : 'Create',
    isWide: true,
    initial: {
      name: rule?.name ?? '',
      metric: first?.metric ?? 'ThrottledRequests',
      scope: oldScope,
      operator: first?.operator ?? 'GreaterThan',
      threshold: String(first?.threshold ?? ''),
      seconds: String(rule?.windowSeconds ?? 300),
      webhooks: rule?.webhooks.join(' ') ?? '',
      enabled: String(rule?.enabled ?? true),
    },
    fields: ({ metric }) => [
      !rule && { name: 'name', label: 'Name' },
      {
        name: 'metric',
        label: 'Metric',
        options: metrics.map(({ name, unit }) => [name, `${name} (${unit})`]),
        hint: metricOf(metric)?.description,
      },
      hasContainers(metric) && {
        name: 'scope',
        label: 'Container',
        options: scopeOptions(containers, oldScope),
      },
      { name: 'operator', label: 'Operator', options: Object.entries(OPERATORS) },
      { name: 'threshold', label: 'Threshold', type: 'number' },
      { name: 'seconds', label: 'Window in seconds', type: 'number' },
      { name: 'webhooks', label: 'Webhook URLs (optional, separated by spaces)', isOptional: true },
      rule !== undefined && {
        name: 'enabled',
        label: 'State',
        options: [
          ['true', 'Enabled'],
          ['false', 'Disabled'],
        ],
      },
    ],
    run({ name, metric, scope, operator, threshold, seconds, webhooks, enabled }) {
      if (!rule && rules.some((other) => other.name === name)) throw new Error('A rule of this name exists.');
      // Another metric has other dimensions and another aggregation.
      const kept = first?.metric === metric ? first : undefined;
      const { DatabaseName: _, CollectionName: __, ...others } = kept?.dimensions ?? {};
      const dimensions = { ...others, ...(hasContainers(metric) && JSON.parse(scope || '{}')) };
      return manage('PUT', rulePath(name), {
        ...rule,
        enabled: enabled === 'true',
        conditions: [{ ...kept, metric, operator, threshold: Number(threshold), dimensions }, ...further],
        windowSeconds: Number(seconds),
        webhooks: webhooks.split(/\s+/).filter(Boolean),
      });
    },
  });
}
