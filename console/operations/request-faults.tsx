/** The rules that strike single requests. */
import { manage } from '../api/http.ts';
import { API_NAMES, type Fault } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { formatMs, formatNumber } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, type Option, Table } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import type { PageProps } from '../ui/tabbed-page.tsx';
import { perform } from '../ui/tasks.tsx';

const POLL_MS = 1000;
const ANY: Option = ['', 'Any'];
const APIS = Object.entries(API_NAMES).map(
  ([name, title]): Option => [name === 'sql' ? 'nosql' : name, title],
);
const OPERATIONS =
  'read query change-feed write create replace upsert patch delete batch execute commit'.split(' ');
const EFFECTS: Record<string, string> = {
  throttle: 'Throttle (429)',
  'retry-with': 'Retry with (449)',
  gone: 'Gone (410)',
  unavailable: 'Unavailable (503)',
  timeout: 'Timeout (408)',
  delay: 'Delay',
  reset: 'Reset before any effect',
  'lose-reply': 'Lose the reply after the commit',
};
const LIMITS = { count: 'The next requests', probability: 'A share of the requests' };

function askForRule({ topology, overview }: PageProps): void {
  const regions = topology.regions.map(({ name }) => name);
  const containers = overview.containers.map(({ database, container }) => `${database}/${container}`);
  ask({
    title: 'New rule for requests',
    text: 'It strikes the requests of every client that match all of these fields.',
    action: 'Add',
    isWide: true,
    initial: {
      ...{ api: '', region: '', container: '', operation: '', partitionKey: '' },
      ...{ effect: 'throttle', ms: '1000', limit: 'count', count: '1', percent: '10' },
    },
    fields: ({ effect, limit }) => [
      { name: 'api', label: 'API', options: [ANY, ...APIS] },
      { name: 'region', label: 'Region', options: [ANY, ...regions] },
      { name: 'container', label: 'Container', options: [ANY, ...containers.sort()] },
      {
        name: 'partitionKey',
        label: 'Partition key',
        hint: 'A value, a JSON array, or empty for any',
        isOptional: true,
      },
      { name: 'operation', label: 'Operation', options: [ANY, ...OPERATIONS] },
      { name: 'effect', label: 'Effect', options: Object.entries(EFFECTS) },
      { name: 'limit', label: 'Strike', options: Object.entries(LIMITS) },
      limit === 'count'
        ? { name: 'count', label: 'Number of requests', type: 'number' }
        : { name: 'percent', label: 'Percent of requests', type: 'number' },
      effect === 'delay' && { name: 'ms', label: 'Milliseconds', type: 'number' },
    ],
    async run({ effect, ms, limit, count, percent, partitionKey, ...named }) {
      const key: unknown = partitionKey.startsWith('[') ? JSON.parse(partitionKey) : partitionKey;
      const fields = Object.entries({ ...named, partitionKey: key }).filter(([, value]) => value !== '');
      await manage('POST', 'faults', {
        ...{ kind: 'request', match: Object.fromEntries(fields), effect },
        ...(effect === 'delay' && { ms: Number(ms) }),
        ...(limit === 'count' ? { count: Number(count) } : { probability: Number(percent) / 100 }),
      });
    },
  });
}

function ruleRow({ id, match = {}, effect = '', ms, count, probability = 0, hits = 0 }: Fault) {
  const { partitionKey, ...named } = match;
  const key = partitionKey === undefined ? [] : [`key ${JSON.stringify(partitionKey)}`];
  const share = formatNumber(100 * probability, '%');
  return [
    <span class="wrapping">{[...Object.values(named), ...key].join(' · ') || 'Any request'}</span>,
    `${EFFECTS[effect]}${ms === undefined ? '' : `, ${formatMs(ms)}`}`,
    count === undefined
      ? `${formatNumber(hits)}, at ${share}`
      : `${formatNumber(hits)} of ${formatNumber(count)}`,
    hits === count ? <Badge>Used up</Badge> : <Badge tone="warn">Active</Badge>,
    <Button
      label={`Remove ${id}`}
      movesRows
      onClick={() => perform('Remove the rule', () => manage('DELETE', `faults/${id}`))}
    >
      Remove
    </Button>,
  ];
}

function Rules(props: PageProps) {
  const loading = useLoad(() => manage<Fault[]>('GET', 'faults'), [], POLL_MS);
  const add = (
    <Button kind="primary" onClick={() => askForRule(props)}>
      New rule
    </Button>
  );
  return (
    <Card title="Faults for single requests" actions={add}>
      <Loaded from={loading}>
        {(faults) => {
          const rules = faults.filter(({ kind }) => kind === 'request');
          if (rules.length === 0)
            return (
              <Empty
                title="No rules"
                text="A rule throttles, fails or delays a request, or loses its reply."
              />
            );
          return (
            <Table head={['Requests', 'Effect', 'Struck', 'State', 'Actions']} rows={rules.map(ruleRow)} />
          );
        }}
      </Loaded>
    </Card>
  );
}

export function RequestFaults(props: PageProps) {
  if (props.topology.faults !== null) return <Rules {...props} />;
  return (
    <div class="card">
      <Empty title="Fault injection is off" text="Start the server, or each node, with --allow-faults." />
    </div>
  );
}
