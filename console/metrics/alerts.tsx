import { manage } from '../api/http.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { formatNumber, formatTime } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

interface Rule {
  name: string;
  enabled: boolean;
  windowSeconds: number;
  conditions: { metric: string; operator: string; threshold: number }[];
  state: 'ok' | 'firing';
  values: (number | null)[];
}

interface AlertList {
  metrics: { name: string; unit: string }[];
  rules: Rule[];
  events: { time: number; rule: string; state: string; deliveries: { state: string }[] }[];
}

const POLL_MS = 5000;
const EVENTS_SHOWN = 10;
const OPERATORS: Record<string, string> = {
  GreaterThan: '>',
  GreaterThanOrEqual: '≥',
  LessThan: '<',
  LessThanOrEqual: '≤',
  Equals: '=',
};

const pathOf = (name: string) => `alerts/${encodeURIComponent(name)}`;

function askForRule({ metrics, rules }: AlertList): void {
  ask({
    title: 'New alert rule',
    action: 'Create',
    initial: {
      name: '',
      metric: metrics[0]?.name ?? '',
      operator: 'GreaterThan',
      threshold: '',
      seconds: '300',
      webhook: '',
    },
    fields: () => [
      { name: 'name', label: 'Name' },
      {
        name: 'metric',
        label: 'Metric',
        options: metrics.map(({ name, unit }) => [name, `${name} (${unit})`]),
      },
      { name: 'operator', label: 'Operator', options: Object.entries(OPERATORS) },
      { name: 'threshold', label: 'Threshold', type: 'number' },
      { name: 'seconds', label: 'Window in seconds', type: 'number' },
      { name: 'webhook', label: 'Webhook URL (optional)', type: 'url', isOptional: true },
    ],
    run({ name, metric, operator, threshold, seconds, webhook }) {
      if (rules.some((rule) => rule.name === name)) throw new Error('A rule of this name exists.');
      return manage('PUT', pathOf(name), {
        conditions: [{ metric, operator, threshold: Number(threshold) }],
        windowSeconds: Number(seconds),
        webhooks: webhook ? [webhook] : [],
      });
    },
  });
}

function ruleRow({ name, enabled, state, conditions, windowSeconds, values }: Rule) {
  const remove = () =>
    askToDelete(`the rule ${name}`, 'Its webhooks are no longer called.', () =>
      manage('DELETE', pathOf(name)),
    );
  const badge = state === 'firing' ? <Badge tone="bad">Firing</Badge> : <Badge tone="good">OK</Badge>;
  return [
    name,
    enabled ? badge : <Badge>Disabled</Badge>,
    conditions
      .map(({ metric, operator, threshold }) => `${metric} ${OPERATORS[operator]} ${threshold}`)
      .join(' and '),
    formatNumber(windowSeconds, 's'),
    values.map((value) => formatNumber(value, '', 3)).join(', '),
    <Button label={`Delete ${name}`} onClick={remove}>
      Delete
    </Button>,
  ];
}

export function Alerts() {
  const loading = useLoad(() => manage<AlertList>('GET', 'alerts'), [], POLL_MS);
  const { data } = loading;
  return (
    <Card title="Alerts" actions={data && <Button onClick={() => askForRule(data)}>New rule</Button>}>
      <Loaded from={loading}>
        {({ rules, events }) => (
          <>
            {rules.length === 0 ? (
              <Empty
                title="No alert rules"
                text="A rule calls a webhook when a metric crosses a threshold."
              />
            ) : (
              <Table
                head={['Rule', 'State', 'Condition', 'Window', 'Value', 'Actions']}
                rows={rules.map(ruleRow)}
              />
            )}
            {events.length > 0 && (
              <Table
                head={['Recent events', 'Rule', 'Change', 'Webhooks']}
                rows={events
                  .toSorted((a, b) => b.time - a.time)
                  .slice(0, EVENTS_SHOWN)
                  .map(({ time, rule, state, deliveries }) => [
                    formatTime(time),
                    rule,
                    state,
                    deliveries.map((one) => one.state).join(', ') || '–',
                  ])}
              />
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
