import { manage } from '../api/http.ts';
import type { Overview, Topology } from '../api/types.ts';
import { formatBytes, formatNumber } from '../ui/format.ts';
import { Badge, Card, Empty, Heading, Loaded, Select, Table } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { Chart, type Mark } from './chart.tsx';
import { Resources } from './resources.tsx';
import type { Figures, History, Slas } from './slas.ts';
import { Staleness } from './staleness.tsx';
import { Traffic, useFailovers } from './traffic.tsx';

interface Pane {
  title: string;
  unit: string;
  series: [label: string, figure: string, target?: string][];
  /** Events that the series do not show. */
  notes?: (summary: Figures) => string[];
  /** The verdict in place of "Met" while there is a note. */
  caveat?: string;
}

const POLL_MS = 10_000;
const ROWS_MAX = 50;
const PERIODS = { 5: '5 minutes', 30: '30 minutes', 360: '6 hours', 1440: '24 hours' };
const noteOn = (label: string, count?: number | null): string[] =>
  count ? [`${label}: ${formatNumber(count)}.`] : [];
const PANES: Pane[] = [
  {
    title: 'Availability',
    caveat: 'Incomplete',
    unit: '%',
    series: [
      ['Reads', 'readAvailability', 'readAvailability'],
      ['Writes', 'writeAvailability', 'writeAvailability'],
    ],
    notes: ({ refusedConnections, uptime }) => [
      ...noteOn('Refused connections', refusedConnections),
      ...((uptime ?? 100) < 100 ? [`Health checks answered: ${formatNumber(uptime, '%', 1)}.`] : []),
    ],
  },
  {
    title: 'Latency (P99)',
    unit: 'ms',
    series: [
      ['Reads', 'readP99Ms', 'latencyMs'],
      ['Writes', 'writeP99Ms', 'latencyMs'],
    ],
    notes: ({ queryP99Ms }) =>
      queryP99Ms ? [`A page of a query: ${formatNumber(queryP99Ms, 'ms', 1)}.`] : [],
  },
  {
    title: 'Throughput',
    unit: '%',
    caveat: 'Throttled',
    series: [
      ['Admitted', 'admitted'],
      ['Admitted within budget', 'throughput', 'throughput'],
    ],
    notes: ({ throttled, requests }) =>
      throttled
        ? [`${formatNumber(throttled)} of ${formatNumber(requests)} requests were throttled with 429.`]
        : [],
  },
  {
    title: 'Consistency',
    caveat: 'Incomplete',
    unit: '%',
    series: [['Probes passed', 'consistency', 'consistency']],
    notes: ({ skippedProbes }) =>
      noteOn('Probes skipped because a region was slow or unreachable', skippedProbes),
  },
];

export function MetricsPage({ topology, overview }: { topology: Topology; overview: Overview }) {
  const { region = '', minutes = '30', database = '', container = '' } = useStore(route).params;
  const query = String(new URLSearchParams({ minutes, region, database, container }));
  const loading = useLoad(() => manage<Slas>('GET', `slas?${query}`), [query], POLL_MS);
  const marks = useFailovers();
  const isShown = (row: { region: string }) => region === '' || row.region === region;
  const historyOf = (slas: Slas) => (region ? slas.regions.find(isShown) : slas.account);
  return (
    <>
      <Heading
        title="Metrics"
        text="The load, the four service levels against their targets, and the resources in use."
      >
        <Select
          label="Region"
          value={region}
          options={[['', 'All regions'], ...topology.account.regions]}
          onChange={(name) => setParams({ region: name })}
        />
        <Select
          label="Period"
          value={minutes}
          options={Object.entries(PERIODS)}
          onChange={(value) => setParams({ minutes: value })}
        />
      </Heading>
      <Loaded from={loading}>
        {(slas) => (
          <>
            <Traffic slas={slas} history={historyOf(slas)} containers={overview.containers} marks={marks} />
            <h2 class="section-title">Service levels</h2>
            <div class="panes">
              {PANES.map((pane) => (
                <SlaPane
                  key={pane.title}
                  pane={pane}
                  targets={slas.targets}
                  history={historyOf(slas)}
                  marks={marks}
                />
              ))}
            </div>
            <Resources resources={slas.resources} region={region} marks={marks} />
            <Staleness
              links={slas.staleness.filter(({ source }) => isShown({ region: source }))}
              regions={slas.regions.map((one) => one.region)}
            />
            <Partitions rows={slas.partitions.filter(isShown)} />
            <Storage rows={slas.storage.filter(isShown)} />
          </>
        )}
      </Loaded>
    </>
  );
}

/** A figure of the server's, or `admitted`: the share of all requests that got no 429. */
function figureOf(figures: Figures | undefined, name: string): number | null {
  if (name !== 'admitted') return figures?.[name] ?? null;
  return figures?.requests ? Math.max(0, 100 - (100 * (figures.throttled ?? 0)) / figures.requests) : null;
}

function SlaPane({
  pane: { title, unit, series, notes, caveat },
  targets,
  history,
  marks,
}: {
  marks: Mark[];
  pane: Pane;
  targets: Slas['targets'];
  history?: History;
}) {
  const points = history?.points ?? [];
  const lines = series.map(([label, figure, target]) => ({
    label,
    value: figureOf(history?.summary, figure),
    target: target === undefined ? undefined : targets[target],
    values: points.map((point) => figureOf(point, figure)),
  }));
  const targetLines = [...new Set(lines.flatMap(({ target }) => target ?? []))].map((target) => ({
    label: `Target (${target} ${unit})`,
    values: points.map(() => target),
    isTarget: true,
  }));
  const isMissed = lines.some(
    ({ value, target }) =>
      value !== null && target !== undefined && (unit === '%' ? value < target : value > target),
  );
  const note = notes?.(history?.summary ?? {}).join(' ');
  const met = note && caveat ? <Badge tone="warn">{caveat}</Badge> : <Badge tone="good">Met</Badge>;
  const verdict = isMissed ? <Badge tone="bad">Missed</Badge> : met;
  return (
    <Card
      title={title}
      actions={lines.some(({ value }) => value !== null) ? verdict : <Badge>No data</Badge>}
    >
      <div class="row">
        {lines.map(({ label, value }) => (
          <p key={label} class="grow">
            <span class="figure">{formatNumber(value, unit, unit === '%' ? 3 : 1)}</span>{' '}
            <span class="muted">{label.toLowerCase()}</span>
          </p>
        ))}
      </div>
      {note && <p class="muted">{note}</p>}
      <Chart
        xs={points.map(({ time }) => time)}
        lines={[...lines, ...targetLines]}
        unit={unit}
        marks={marks}
      />
    </Card>
  );
}

function Storage({ rows }: { rows: Slas['storage'] }) {
  const largest = rows.toSorted((a, b) => b.bytes - a.bytes).slice(0, ROWS_MAX);
  return (
    <Card
      title="Storage"
      actions={<Badge>{formatBytes(rows.reduce((sum, { bytes }) => sum + bytes, 0))} in total</Badge>}
    >
      {rows.length === 0 ? (
        <Empty title="No containers yet" />
      ) : (
        <Table
          head={['Largest containers', 'Region', 'Items', 'Size']}
          rows={largest.map((row) => [
            `${row.database} / ${row.container}`,
            row.region,
            formatNumber(row.items),
            formatBytes(row.bytes),
          ])}
        />
      )}
    </Card>
  );
}

function Partitions({ rows }: { rows: Slas['partitions'] }) {
  const busiest = rows.toSorted((a, b) => b.peak - a.peak).slice(0, ROWS_MAX);
  return (
    <Card title="Throughput by partition">
      {rows.length === 0 ? (
        <Empty title="No requests in this period" />
      ) : (
        <Table
          head={['Busiest partitions', 'Region', 'Peak of provisioned', 'Throttled requests']}
          rows={busiest.map((row) => [
            `${row.database} / ${row.container}, range ${row.range}`,
            row.region,
            <label class="row">
              <progress value={row.peak} max={row.provisioned || row.peak} />
              {formatNumber(row.peak)} of {formatNumber(row.provisioned, 'RU/s')}
            </label>,
            formatNumber(row.throttled),
          ])}
        />
      )}
    </Card>
  );
}
