import { manage } from '../api/http.ts';
import { Badge, Card, Empty, Loaded, Select, Table, type Tone } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { Time } from './time.tsx';

interface AccountEvent {
  time: number;
  kind: string;
  message: string;
}

const POLL_MS = 5000;
const KINDS: Record<string, [label: string, tone: Tone]> = {
  failover: ['Failover', 'warn'],
  region: ['Region', 'info'],
  link: ['Link', 'warn'],
  split: ['Split', 'plain'],
  merge: ['Merge', 'plain'],
  setting: ['Setting', 'plain'],
  drop: ['Drop', 'warn'],
  alert: ['Alert', 'bad'],
};

export function Events() {
  const { kind: chosen = '' } = useStore(route).params;
  const loading = useLoad(() => manage<{ events: AccountEvent[] }>('GET', 'events'), [], POLL_MS);
  const options = Object.entries(KINDS).map(([kind, [label]]) => [kind, label] as const);
  return (
    <Card
      title="Events"
      actions={
        <Select
          label="Kind"
          value={chosen}
          options={[['', 'All'], ...options]}
          onChange={(kind) => setParams({ kind })}
        />
      }
    >
      <Loaded from={loading}>
        {({ events }) => {
          const rows = events
            .filter(({ kind }) => chosen === '' || kind === chosen)
            .map(({ time, kind, message }) => [
              <Time unixMs={time} />,
              <Badge tone={KINDS[kind]?.[1]}>{KINDS[kind]?.[0] ?? kind}</Badge>,
              <span class="wrapping wide">{message}</span>,
            ]);
          return rows.length > 0 ? (
            <Table head={['Time', 'Kind', 'Event']} rows={rows} />
          ) : (
            <Empty
              title="No events"
              text="Failovers, changes of regions, splits, drops and alerts appear here."
            />
          );
        }}
      </Loaded>
    </Card>
  );
}
