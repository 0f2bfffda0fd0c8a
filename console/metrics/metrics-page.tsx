import { useState } from 'preact/hooks';
import { manage } from '../api/http.ts';
import type { ContainerName, Topology } from '../api/types.ts';
import { formatBytes, formatMs, formatNumber } from '../ui/format.ts';
import { Badge, Card, Empty, Heading, Loaded, Select, Table } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { Alerts } from './alerts.tsx';
import { Chart } from './chart.tsx';

type Figures = Record<string, number | null>;

interface History {
  summary: Figures;
  points: (Figures & { time: number })[];
}

/** `GET /slas`. */
interface Slas {
  targets: Record<string, number>;
  account: History;
  regions: (History & { region: string })[];
  staleness: {
    source: string;
    target: string;
    p50Ms: number;
    p99Ms: number;
    curve: { ms: number; probability: number }[];
  }[];
  partitions: (ContainerName & {
    region: string;
    range: string;
    provisioned: number;
    peak: number;
    throttled: number;
  })[];
  storage: (ContainerName & { region: string; bytes: number; items: number })[];
}

interface Pane {
  title: string;
  unit: string;
  series: [label: string, figure: string, target: string][];
  /** Events that the series do not show. */
  notes?: (summary: Figures) => string[];
  /** Whether a note means that the series miss a part of the period. */
  notesAreGaps?: boolean;
}

const POLL_MS = 10_000;
const ROWS_MAX = 50;
const PERIODS = { 5: '5 minutes', 30: '30 minutes', 360: '6 hours', 1440: '24 hours' };
const noteOn = (label: string, count?: number | null): string[] =>
  count ? [`${label}: ${formatNumber(count)}.`] : [];
const PANES: Pane[] = [
  {
    title: 'Availability',
    notesAreGaps: true,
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
  },
  {
    title: 'Throughput',
    unit: '%',
    series: [['Delivered', 'throughput', 'throughput']],
    notes: ({ throttled }) => noteOn('Requests throttled with 429', throttled),
  },
  {
    title: 'Consistency',
    notesAreGaps: true,
    unit: '%',
    series: [['Probes passed', 'consistency', 'consistency']],
    notes: ({ skippedProbes }) =>
      noteOn('Probes skipped because a region was slow or unreachable', skippedProbes),
  },
];

export function MetricsPage({ topology }: { topology: Topology }) {
  const { region = '', minutes = '30' } = useStore(route).params;
  const loading = useLoad(() => manage<Slas>('GET', `slas?minutes=${Number(minutes)}`), [minutes], POLL_MS);
  const isShown = (row: { region: string }) => region === '' || row.region === region;
  return (
    <>
      <Heading title="Metrics" text="The four service levels, measured against their targets.">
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
            <div class="panes">
              {PANES.map((pane) => (
                <SlaPane
                  key={pane.title}
                  pane={pane}
                  targets={slas.targets}
                  history={region ? slas.regions.find(isShown) : slas.account}
                />
              ))}
              <Staleness pairs={slas.staleness.filter(({ source }) => isShown({ region: source }))} />
              <Storage rows={slas.storage.filter(isShown)} />
            </div>
            <Partitions rows={slas.partitions.filter(isShown)} />
          </>
        )}
      </Loaded>
      <Alerts />
    </>
  );
}

function SlaPane({
  pane: { title, unit, series, notes, notesAreGaps },
  targets,
  history,
}: {
  pane: Pane;
  targets: Slas['targets'];
  history?: History;
}) {
  const points = history?.points ?? [];
  const lines = series.map(([label, figure, target]) => ({
    label,
    value: history?.summary[figure] ?? null,
    promised: targets[target] ?? 0,
    values: points.map((point) => point[figure] ?? null),
  }));
  const promises = [...new Set(lines.map(({ promised }) => promised))].map((promised) => ({
    label: `Target (${promised} ${unit})`,
    values: points.map(() => promised),
    isPromise: true,
  }));
  const isMissed = lines.some(
    ({ value, promised }) => value !== null && (unit === '%' ? value < promised : value > promised),
  );
  const note = notes?.(history?.summary ?? {}).join(' ');
  const met = note && notesAreGaps ? <Badge tone="warn">Incomplete</Badge> : <Badge tone="good">Met</Badge>;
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
      <Chart xs={points.map(({ time }) => time)} lines={[...lines, ...promises]} unit={unit} />
    </Card>
  );
}

function Staleness({ pairs }: { pairs: Slas['staleness'] }) {
  const [chosen, choose] = useState('');
  const names = pairs.map(({ source, target }) => `${source} → ${target}`);
  const index = Math.max(0, names.indexOf(chosen));
  const pair = pairs[index];
  const curve = pair?.curve.filter(({ ms }) => ms > 0) ?? [];
  return (
    <Card
      title="Staleness"
      actions={pair && <Select label="Link" value={names[index] ?? ''} options={names} onChange={choose} />}
    >
      <p class="muted">
        The chance that a read in another region sees a write, by the time since it was acknowledged.{' '}
        {pair && `Median ${formatMs(pair.p50Ms)}, P99 ${formatMs(pair.p99Ms)}.`}
      </p>
      <Chart
        isDelay
        unit="%"
        xs={curve.map(({ ms }) => ms)}
        lines={[{ label: 'Visible', values: curve.map(({ probability }) => 100 * probability) }]}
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
