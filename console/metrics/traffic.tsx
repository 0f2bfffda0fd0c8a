import { manage } from '../api/http.ts';
import type { ContainerName } from '../api/types.ts';
import { formatMs, formatNumber } from '../ui/format.ts';
import { Card, Select } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { Chart, type Line, type Mark } from './chart.tsx';
import type { History, Slas } from './slas.ts';

const POLL_MS = 10_000;

export function useFailovers(): Mark[] {
  const load = () => manage<{ events: (Mark & { kind: string })[] }>('GET', 'events');
  return useLoad(load, [], POLL_MS).data?.events.filter(({ kind }) => kind === 'failover') ?? [];
}

interface Props {
  slas: Slas;
  /** Of the chosen region. */
  history?: History;
  containers: ContainerName[];
  marks: Mark[];
}

/** The load over time. */
export function Traffic({ slas: { load }, history, containers, marks }: Props) {
  const { database, container } = useStore(route).params;
  const { summary, points } = load;
  const rate = (label: string, figure: string, isArea = true): Line => ({
    label,
    isArea,
    values: points.map((point) => (point.seconds ? (point[figure] ?? 0) / Math.max(1, point.seconds) : null)),
  });
  const statuses = Object.keys(summary).filter((name) => /^\d+$/.test(name));
  const failed = statuses.reduce((sum, status) => sum + (summary[status] ?? 0), 0);
  const requests = formatNumber(summary.requests ?? 0);
  const pane = (title: string, figure: string, caption: string, lines: Line[], unit = '/s', of = points) => (
    <Card title={title}>
      <p>
        <span class="figure">{figure}</span> <span class="muted">{caption}</span>
      </p>
      <Chart xs={of.map(({ time }) => time)} lines={lines} unit={unit} marks={marks} />
    </Card>
  );
  const lags = history?.points ?? [];
  const shown = marks.filter(({ time }) => time >= (points[0]?.time ?? 0)).slice(0, 3);
  return (
    <>
      <div class="row">
        <h2 class="section-title grow">Load</h2>
        <Select
          label="Container"
          value={container ? `${database}/${container}` : ''}
          options={[
            ['', 'All containers'],
            ...containers.map((one) => `${one.database}/${one.container}`).sort(),
          ]}
          onChange={(name) => setParams({ database: name.split('/')[0], container: name.split('/')[1] })}
        />
      </div>
      {shown.map(({ time, message }) => (
        <small key={time + message} class="muted">
          Failover at {new Date(time).toLocaleTimeString('en-GB')}, marked in the charts: {message}
        </small>
      ))}
      <div class="panes">
        {pane('Requests', requests, 'in this period', [rate('Requests', 'requests')])}
        {pane(
          'Request units',
          formatNumber(summary.requestUnits ?? 0, 'RU', 0),
          'in this period',
          [rate('Request units', 'requestUnits')],
          'RU/s',
        )}
        {pane('Throttled requests (429)', formatNumber(summary[429] ?? 0), `of ${requests}`, [
          rate('Throttled requests (429)', '429'),
        ])}
        {pane(
          'Failed requests by status',
          formatNumber(failed),
          [
            `of ${requests}`,
            ...statuses.map((status) => `${formatNumber(summary[status])} with ${status}`),
          ].join(' · '),
          statuses.length === 0
            ? [rate('Failed', 'failed')]
            : statuses.map((status) => rate(status, status, false)),
        )}
        {pane(
          'Replication lag',
          formatMs(history?.summary.replicationLagMs),
          `oldest missing write${container ? ' of any container' : ''}, at worst`,
          [
            {
              label: 'Replication lag',
              values: lags.map(({ replicationLagMs }) => replicationLagMs ?? null),
            },
          ],
          'ms',
          lags,
        )}
      </div>
    </>
  );
}
