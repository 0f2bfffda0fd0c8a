import { useLayoutEffect, useRef } from 'preact/hooks';
import Plot from 'uplot';
import { formatMs, formatNumber } from '../ui/format.ts';
import { Empty } from '../ui/parts.tsx';
import { useStore } from '../ui/state.ts';
import { theme } from '../ui/theme.ts';

export interface Line {
  label: string;
  values: (number | null)[];
  /** Drawn dashed. */
  isTarget?: boolean;
  /** Drawn filled, and without its points. */
  isArea?: boolean;
}

/** An event, drawn as a vertical line. */
export interface Mark {
  time: number;
  message: string;
}

interface Props {
  /** Unix times, or with `isDelay` durations on a logarithmic axis, in milliseconds. */ xs: number[];
  lines: Line[];
  unit: string;
  isDelay?: boolean;
  marks?: Mark[];
}

const HEIGHT = 180;
/** Of a digit of an axis, in the widest of the usual fonts. */
const DIGIT_WIDTH = 7.5;
const COLOURS = ['info', 'good', 'warn', 'muted', 'bad', 'text'];

function rangeOf(unit: string, low: number, high: number): [number, number] {
  if (unit !== '%') return [0, high * 1.15 || 1];
  const span = Math.max(100 - low, 0.01);
  return [Math.max(0, 100 - span * 1.3), 100 + span * 0.08];
}

function drawMarks(plot: Plot, marks: Mark[], colour: string): void {
  const { ctx, bbox } = plot;
  for (const { time } of marks.filter((mark) => mark.time >= (plot.data[0][0] ?? 0))) {
    // The last point stands for the interval that it begins.
    const x = Math.min(plot.valToPos(time, 'x', true), bbox.left + bbox.width);
    ctx.save();
    Object.assign(ctx, {
      fillStyle: colour,
      font: `${11 * devicePixelRatio}px sans-serif`,
      textAlign: 'right',
      textBaseline: 'top',
    });
    ctx.fillRect(x - devicePixelRatio, bbox.top, 2 * devicePixelRatio, bbox.height);
    ctx.fillText('Failover', x - 5 * devicePixelRatio, bbox.top - 13 * devicePixelRatio);
    ctx.restore();
  }
}

function optionsOf(host: HTMLElement, { lines, unit, isDelay, marks = [] }: Props): Plot.Options {
  const colour = (name = 'info') => getComputedStyle(host).getPropertyValue(`--${name}`);
  const axis = {
    stroke: colour('muted'),
    grid: { stroke: colour('line'), width: 1 },
    ticks: { show: false },
  };
  const formatX = (ms: number) => (isDelay ? formatMs(ms) : new Date(ms).toLocaleTimeString('en-GB'));
  const formatY = (value: number) => formatNumber(value, unit, 3);
  return {
    width: host.clientWidth,
    height: HEIGHT,
    ms: 1,
    // Half of the last time can lie beyond the plot.
    padding: [null, 4 * DIGIT_WIDTH, null, null],
    hooks: { draw: [(plot) => drawMarks(plot, marks, colour('warn'))] },
    cursor: { drag: { x: false }, y: false },
    scales: {
      x: isDelay ? { time: false, distr: 3 } : {},
      y: { range: (_plot, low, high) => rangeOf(unit, low, high) },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 66,
        gap: 9,
        grid: { show: false },
        values: (_plot, ticks) => ticks.map((tick) => tick && formatX(tick)),
      },
      {
        ...axis,
        size: (_plot, labels) =>
          DIGIT_WIDTH * (1 + Math.max(9, ...(labels ?? []).map(({ length }) => length))),
        values: (_plot, ticks) => ticks.map(formatY),
      },
    ],
    series: [
      { label: isDelay ? 'After' : 'Time', value: (_plot, ms) => (ms === null ? '' : formatX(ms)) },
      ...lines.map(
        ({ label, isTarget, isArea }, index): Plot.Series => ({
          label,
          value: (_plot, value) => (value === null ? '' : formatY(value)),
          ...(isTarget
            ? { stroke: colour('bad'), dash: [6, 5], points: { show: false } }
            : { stroke: colour(COLOURS[index % COLOURS.length]), width: 2, points: { show: true, size: 4 } }),
          ...(isArea && { fill: `${colour()}22`, points: { show: false } }),
        }),
      ),
    ],
  };
}

export function Chart(props: Props) {
  const ref = useRef<HTMLDivElement>(null);
  const { xs, lines } = props;
  useLayoutEffect(() => {
    const host = ref.current;
    if (host === null) return undefined;
    const plot = new Plot(optionsOf(host, props), [xs, ...lines.map(({ values }) => values)], host);
    const observer = new ResizeObserver(() => plot.setSize({ width: host.clientWidth, height: HEIGHT }));
    observer.observe(document.body);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [JSON.stringify(props), useStore(theme)]);
  return xs.length === 0 ? <Empty title="No measurements yet" /> : <div ref={ref} class="chart" />;
}
