import { formatMs, formatNumber } from '../ui/format.ts';
import { Card } from '../ui/parts.tsx';
import { Chart } from './chart.tsx';
import type { Figures, History } from './slas.ts';

interface Pane {
  title: string;
  figure: string;
  /** A figure that is a count is drawn per second. */
  unit: '/s' | 'RU/s' | 'ms';
  headline: (summary: Figures) => [figure: string, caption: string];
}

const PANES: Pane[] = [
  {
    title: 'Requests',
    figure: 'requests',
    unit: '/s',
    headline: ({ requests }) => [formatNumber(requests ?? 0), 'in this period'],
  },
  {
    title: 'Request units',
    figure: 'requestUnits',
    unit: 'RU/s',
    headline: ({ requestUnits }) => [formatNumber(requestUnits ?? 0, 'RU', 0), 'in this period'],
  },
  {
    title: 'Throttled requests (429)',
    figure: 'throttled',
    unit: '/s',
    headline: ({ throttled, requests }) => [
      formatNumber(throttled ?? 0),
      `of ${formatNumber(requests ?? 0)}`,
    ],
  },
  {
    title: 'Replication lag',
    figure: 'replicationLagMs',
    unit: 'ms',
    headline: ({ replicationLagMs }) => [formatMs(replicationLagMs), 'oldest missing write, at worst'],
  },
];

/** The load over time. */
export function Traffic({ history, stepSeconds }: { history?: History; stepSeconds: number }) {
  const points = history?.points ?? [];
  return (
    <>
      {PANES.map(({ title, figure, unit, headline }) => {
        const [value, caption] = headline(history?.summary ?? {});
        const values = points.map((point) =>
          unit === 'ms' ? (point[figure] ?? null) : (point[figure] ?? 0) / stepSeconds,
        );
        return (
          <Card key={title} title={title}>
            <p>
              <span class="figure">{value}</span> <span class="muted">{caption}</span>
            </p>
            <Chart
              xs={points.map(({ time }) => time)}
              lines={[{ label: title, values, isArea: unit !== 'ms' }]}
              unit={unit}
            />
          </Card>
        );
      })}
    </>
  );
}
