import { formatBytes, formatNumber } from '../ui/format.ts';
import { Card } from '../ui/parts.tsx';
import { Chart, type Mark } from './chart.tsx';
import type { ResourceLine, Slas } from './slas.ts';

const PANES = [
  { figure: 'cpuPercent', title: 'CPU', caption: 'of one core, in total' },
  { figure: 'memoryBytes', title: 'Memory', caption: 'resident, in total' },
  { figure: 'diskBytes', title: 'Disk', caption: 'in total' },
] as const;

/** A chart has this many colours. */
const LINES_MAX = 6;

const peakOf = ({ values }: ResourceLine) => Math.max(...values.map((value) => value ?? 0));
const latestOf = ({ values }: ResourceLine) => values.slice(-2).findLast((value) => value !== null) ?? [];
const labelOf = ({ region, node }: ResourceLine) => [region ?? 'All regions', node ?? []].flat().join(', ');

interface Props {
  resources: Slas['resources'];
  /** Empty for all. */
  region: string;
  marks: Mark[];
}

/** What each node uses; on one server, what its process and the folder of each region use. */
export function Resources({ resources: { times, lines }, region, marks }: Props) {
  const shown = (figure: keyof typeof lines) =>
    lines[figure].filter((line) => region === '' || (line.region ?? region) === region);
  const free = shown('freeBytes').flatMap(latestOf);
  return (
    <>
      <h2 class="section-title">Resources</h2>
      <div class="panes">
        {PANES.map(({ figure, title, caption }) => {
          const isCpu = figure === 'cpuPercent';
          const latest = shown(figure).flatMap(latestOf);
          const total = latest.reduce((sum, value) => sum + value, 0);
          const highest = shown(figure)
            .toSorted((a, b) => peakOf(b) - peakOf(a))
            .slice(0, LINES_MAX);
          const drawn = shown(figure)
            .filter((line) => highest.includes(line))
            .map((line) => ({
              label: labelOf(line),
              values: line.values.map((value) => value && value / (isCpu ? 100 : 1e6)),
            }));
          return (
            <Card key={figure} title={title}>
              <p>
                <span class="figure">
                  {latest.length === 0 ? '–' : isCpu ? formatNumber(total, '%', 0) : formatBytes(total)}
                </span>{' '}
                <span class="muted">
                  {caption}
                  {shown(figure).length > LINES_MAX && ` · the chart has the highest ${LINES_MAX}`}
                  {figure === 'diskBytes' &&
                    free.length > 0 &&
                    ` · at least ${formatBytes(Math.min(...free))} free`}
                </span>
              </p>
              <Chart
                xs={drawn.length === 0 ? [] : times}
                lines={drawn}
                unit={isCpu ? 'cores' : 'MB'}
                marks={marks}
              />
            </Card>
          );
        })}
      </div>
    </>
  );
}
