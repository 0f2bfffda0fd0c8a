import { useState } from 'preact/hooks';
import { formatMs, formatNumber } from '../ui/format.ts';
import { Card, Empty, Scroll } from '../ui/parts.tsx';
import { Chart } from './chart.tsx';
import type { LinkStaleness } from './slas.ts';

/** With more regions, the columns' names stand upright and the curve moves below the matrix. */
const ROOMY_MAX = 5;
/** From here on a cell shows seconds, in the colour of a warning. */
const LATE_MS = 1000;
const ARROWS: Record<string, [rows: number, columns: number]> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
};

const nameOf = ({ source, target }: Pick<LinkStaleness, 'source' | 'target'>) => `${source} → ${target}`;

/** Only the chosen cell is a tab stop; the arrow keys choose the next one. */
function moveChoice(event: KeyboardEvent): void {
  const [rows, columns] = ARROWS[event.key] ?? [];
  const cell = (event.target as Element).closest('td');
  if (rows === undefined || columns === undefined || cell === null) return;
  event.preventDefault();
  const table = cell.closest('table');
  const { rowIndex } = cell.parentElement as HTMLTableRowElement;
  for (let steps = 1; ; steps++) {
    const next = table?.rows[rowIndex + steps * rows]?.cells[cell.cellIndex + steps * columns];
    if (next === undefined) return;
    const button = next.querySelector('button');
    button?.focus();
    button?.click();
    if (button) return;
  }
}

function Cell({
  link,
  isChosen,
  onChoose,
}: {
  link: LinkStaleness;
  isChosen: boolean;
  onChoose: () => void;
}) {
  const { p99Ms } = link;
  const isLate = (p99Ms ?? 0) >= LATE_MS;
  return (
    <button
      type="button"
      class={isLate ? 'bad' : 'info'}
      style={{ '--share': `${isLate ? 30 : 4 + 40 * Math.sqrt((p99Ms ?? 0) / LATE_MS)}%` }}
      title={`${nameOf(link)}: ${formatMs(p99Ms)}`}
      aria-pressed={isChosen}
      tabIndex={isChosen ? 0 : -1}
      onClick={onChoose}
      onKeyDown={moveChoice}
    >
      {isLate
        ? `${formatNumber((p99Ms ?? 0) / 1000, '', (p99Ms ?? 0) < 10 * LATE_MS ? 1 : 0)}s`
        : formatNumber(p99Ms, '', 0)}
    </button>
  );
}

/** The staleness of every link as a matrix, and the curve of the chosen one: at first the slowest. */
export function Staleness({ links, regions }: { links: LinkStaleness[]; regions: string[] }) {
  const [chosenName, choose] = useState('');
  const byName = new Map(links.map((link) => [nameOf(link), link]));
  const chosen = byName.get(chosenName) ?? links.toSorted((a, b) => (b.p99Ms ?? 0) - (a.p99Ms ?? 0))[0];
  if (chosen === undefined)
    return (
      <Card title="Staleness">
        <Empty title="No measurements yet" text="Staleness is measured as writes travel between regions." />
      </Card>
    );
  const curve = chosen.curve.filter(({ ms }) => ms > 0);
  const cellOf = (source: string, target: string) => {
    const link = byName.get(nameOf({ source, target }));
    return link && <Cell link={link} isChosen={link === chosen} onChoose={() => choose(nameOf(link))} />;
  };
  return (
    <Card title="Staleness">
      <div class={regions.length > ROOMY_MAX ? 'staleness crowded' : 'staleness'}>
        <div class="stack">
          <p class="muted">Milliseconds until a write in a row's region is visible in a column's (P99).</p>
          <Scroll>
            <table class="matrix">
              <thead>
                <tr>
                  <td />
                  {regions.map((name) => (
                    <th key={name} scope="col">
                      <span>{name}</span>
                    </th>
                  ))}
                </tr>
              </thead>
              <tbody>
                {regions
                  .filter((name) => links.some(({ source }) => source === name))
                  .map((source) => (
                    <tr key={source}>
                      <th scope="row">{source}</th>
                      {regions.map((target) => (
                        <td key={target}>{cellOf(source, target)}</td>
                      ))}
                    </tr>
                  ))}
              </tbody>
            </table>
          </Scroll>
        </div>
        <div class="stack">
          <p>
            <strong>{nameOf(chosen)}</strong>{' '}
            <span class="muted">
              Median {formatMs(chosen.p50Ms)}, P99 {formatMs(chosen.p99Ms)}. The chance that a read sees a
              write, by the time since it was acknowledged:
            </span>
          </p>
          <Chart
            isDelay
            unit="%"
            xs={curve.map(({ ms }) => ms)}
            lines={[{ label: 'Visible', values: curve.map(({ probability }) => 100 * probability) }]}
          />
        </div>
      </div>
    </Card>
  );
}
