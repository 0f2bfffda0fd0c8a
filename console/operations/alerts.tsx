import { manage } from '../api/http.ts';
import { askToDelete } from '../ui/dialog.tsx';
import { formatCount, formatNumber } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import type { PageProps } from '../ui/tabbed-page.tsx';
import {
  type AlertList,
  askForRule,
  type Condition,
  type Delivery,
  OPERATORS,
  type Rule,
  rulePath,
} from './alert-rule.ts';
import { Time } from './time.tsx';

const POLL_MS = 5000;
const EVENTS_SHOWN = 20;

function conditionText({ metric, operator, threshold, dimensions = {}, excluded = {} }: Condition): string {
  const scope = (word: string, values: string[][]) =>
    values.length > 0 ? ` ${word} ${values.join(' / ')}` : '';
  const where = scope('in', Object.values(dimensions)) + scope('except', Object.values(excluded));
  return `${metric} ${OPERATORS[operator]} ${threshold}${where}`;
}

function ruleRow({ name, enabled, state, conditions, windowSeconds, values }: Rule, edit: () => void) {
  const remove = () =>
    askToDelete(`the rule ${name}`, 'Its webhooks are no longer called.', () =>
      manage('DELETE', rulePath(name)),
    );
  const badge = state === 'firing' ? <Badge tone="bad">Firing</Badge> : <Badge tone="good">OK</Badge>;
  return [
    <strong class="wrapping">{name}</strong>,
    enabled ? badge : <Badge>Disabled</Badge>,
    <span class="wrapping">{conditions.map(conditionText).join(' and ')}</span>,
    formatNumber(windowSeconds, 's'),
    values.map((value) => formatNumber(value, '', 3)).join(' and '),
    <div class="row compact">
      <Button label={`Edit ${name}`} onClick={edit}>
        Edit
      </Button>
      <Button label={`Delete ${name}`} onClick={remove}>
        Delete
      </Button>
    </div>,
  ];
}

const DELIVERY_BADGES = {
  delivered: ['good', 'Delivered'],
  pending: ['plain', 'Pending'],
  retrying: ['warn', 'Retrying'],
  failed: ['bad', 'Given up'],
} as const;

/** It names only the webhook's host, because the rest of its URL may be a secret. */
function deliveryLine({ url, state, attempts, error }: Delivery, at: number) {
  const [tone, text] = DELIVERY_BADGES[state === 'pending' && error ? 'retrying' : state];
  return (
    <div key={at} class="wrapping wide">
      <Badge tone={tone}>{text}</Badge> {URL.canParse(url) ? new URL(url).host : url}
      {error && (
        <span class="muted">
          {' '}
          after {formatCount(attempts, 'attempt')}: {error}
        </span>
      )}
    </div>
  );
}

export function Alerts({ overview: { containers } }: PageProps) {
  const loading = useLoad(() => manage<AlertList>('GET', 'alerts'), [], POLL_MS);
  return (
    <Loaded from={loading}>
      {(list) => (
        <>
          <Card
            title="Alert rules"
            actions={
              <Button kind="primary" onClick={() => askForRule(list, containers)}>
                New rule
              </Button>
            }
          >
            {list.rules.length === 0 ? (
              <Empty
                title="No alert rules"
                text="A rule calls a webhook when a metric crosses a threshold."
              />
            ) : (
              <Table
                head={['Rule', 'State', 'Condition', 'Window', 'Value', 'Actions']}
                rows={list.rules.map((rule) => ruleRow(rule, () => askForRule(list, containers, rule)))}
              />
            )}
          </Card>
          {list.events.length > 0 && (
            <Card title="Notifications">
              <Table
                head={['Time', 'Rule', 'Change', 'Webhooks']}
                rows={list.events
                  .slice(0, EVENTS_SHOWN)
                  .map(({ time, rule, state, deliveries }) => [
                    <Time unixMs={time} />,
                    <span class="wrapping">{rule}</span>,
                    state,
                    deliveries.length > 0 ? deliveries.map(deliveryLine) : '–',
                  ])}
              />
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}
