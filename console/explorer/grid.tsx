/** A table that draws only the rows in view, so that its speed does not depend on their number. */
import type { ComponentChildren as Children } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Item } from '../api/json.ts';
import type { Sort } from './item-source.ts';

/** As in query-and-items.css. */
const ROW_HEIGHT = 32;
/** The drawn rows change in steps of this many, with one to two steps to spare on each side. */
const ROWS_STEP = 4;
/** The grid asks for more rows when this few are left below the view. */
const ROWS_AHEAD = 50;
const CELL_LENGTH_MAX = 120;
const WIDTH = { min: 72, max: 280, character: 9, padding: 26, check: 36 };

export interface Selection {
  has(index: number): boolean;
  isAll: boolean;
  /** Without an index, toggles all rows. */
  toggle(index?: number): void;
}

interface Props {
  label: string;
  rows: readonly Item[];
  columns: readonly string[];
  /** The index of the open row. */
  current: number;
  onOpen(index: number): void;
  /** The column whose cells open their row; the first, if this one is not shown. */
  openingColumn?: string;
  /** Wraps a cell's text in the link or button that opens the row. */
  opener(index: number, text: string): Children;
  selection?: Selection;
  sort?: Sort;
  onSort?(column: string): void;
  onNearEnd?(): void;
}

function cellOf(row: Item, name: string): { text: string; isNumber: boolean } {
  const value = Object.hasOwn(row, name) ? row[name] : undefined;
  const text = typeof value === 'string' ? value : (JSON.stringify(value) ?? '');
  return {
    text: text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text,
    isNumber: typeof value !== 'string' && /^-?\d/.test(text),
  };
}

function widthOf(rows: readonly Item[], name: string): number {
  const lengths = rows.map((row) => cellOf(row, name).text.length);
  const width = Math.max(name.length + ' ↑'.length, ...lengths) * WIDTH.character + WIDTH.padding;
  return Math.max(WIDTH.min, Math.min(WIDTH.max, width));
}

function Spacer({ rows }: { rows: number }) {
  // biome-ignore lint/a11y/noAriaHiddenOnFocusable: a row without cells takes no focus
  return rows > 0 ? <tr aria-hidden="true" style={{ height: `${rows * ROW_HEIGHT}px` }} /> : null;
}

export function Grid(props: Props) {
  const { label, rows, columns, selection, sort, onSort, onNearEnd } = props;
  const [step, setStep] = useState(0);
  const frame = useRef<HTMLDivElement>(null);
  const [height, setHeight] = useState(innerHeight);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setHeight(entry?.contentRect.height || innerHeight));
    if (frame.current) observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);
  const start = Math.min(rows.length, Math.max(0, (step - 1) * ROWS_STEP));
  // A row that scrolls in takes over the elements of one that has scrolled out.
  const slots = 3 * ROWS_STEP + Math.ceil(height / ROW_HEIGHT);
  const end = Math.min(rows.length, start + slots);
  const drawn = rows.slice(start, end);
  // A column widens for the rows in view, but never narrows, which would make the grid jitter.
  const widest = useRef(new Map<string, number>()).current;
  const widths = columns.map((name) => {
    widest.set(name, Math.max(widest.get(name) ?? 0, widthOf(drawn, name)));
    return widest.get(name) ?? 0;
  });
  useLayoutEffect(() => {
    if (rows.length - end < ROWS_AHEAD) onNearEnd?.();
  }, [rows.length, end, onNearEnd === undefined]);
  const minWidth = widths.reduce((sum, width) => sum + width, selection ? WIDTH.check : 0);
  return (
    <div
      ref={frame}
      class="data-grid"
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll only what has the focus
      tabIndex={0}
      onScroll={({ currentTarget }) => setStep(Math.floor(currentTarget.scrollTop / ROW_HEIGHT / ROWS_STEP))}
    >
      <table aria-label={label} aria-rowcount={rows.length + 1} style={{ minWidth: `${minWidth}px` }}>
        <thead>
          <tr>
            {selection && (
              <th class="check">
                <input
                  type="checkbox"
                  aria-label="Select all loaded items"
                  checked={selection.isAll}
                  onChange={() => selection.toggle()}
                />
              </th>
            )}
            {columns.map((name, at) => (
              <th
                key={name}
                title={name}
                aria-sort={
                  sort?.column === name ? (sort.isDescending ? 'descending' : 'ascending') : undefined
                }
                style={{ width: at === columns.length - 1 ? '' : `${widths[at]}px` }}
              >
                {onSort ? (
                  <button type="button" aria-label={`Sort by ${name}`} onClick={() => onSort(name)}>
                    {name}
                  </button>
                ) : (
                  name
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          <Spacer key="above" rows={start} />
          {drawn.map((_, offset) => (
            <Row key={(start + offset) % slots} index={start + offset} grid={props} />
          ))}
          <Spacer key="below" rows={rows.length - end} />
        </tbody>
      </table>
    </div>
  );
}

/** Scrolling leaves the grid's props as they are, and so the rows that stay in view. */
function Row({ index, grid }: { index: number; grid: Props }) {
  return useMemo(() => drawRow(index, grid), [index, grid]);
}

function drawRow(index: number, grid: Props) {
  const { rows, columns, current, selection, opener, onOpen } = grid;
  const cells = columns.map((name) => cellOf(rows[index] as Item, name));
  const opening = Math.max(0, columns.indexOf(grid.openingColumn ?? ''));
  const open = ({ target }: Event) => {
    const isTextSelected = getSelection()?.isCollapsed === false;
    if (!isTextSelected && !(target as Element).closest('a, button, .check')) onOpen(index);
  };
  return (
    <tr aria-rowindex={index + 2} aria-current={index === current} onClick={open}>
      {selection && (
        <td class="check">
          <input
            type="checkbox"
            aria-label={`Select row ${index + 1}`}
            checked={selection.has(index)}
            onChange={() => selection.toggle(index)}
          />
        </td>
      )}
      {cells.map(({ text, isNumber }, at) => (
        <td key={at} class={isNumber ? 'number' : undefined}>
          {at === opening ? opener(index, text || '–') : text}
        </td>
      ))}
    </tr>
  );
}
