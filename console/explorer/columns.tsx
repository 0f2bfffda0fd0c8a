/** The choice of a grid's columns. */
import { useEffect, useRef } from 'preact/hooks';
import type { Item } from '../api/json.ts';
import { Button } from '../ui/parts.tsx';

const NAMES_MAX = 300;
/** Until the user chooses. */
export const COLUMNS_SHOWN = 12;

/** Adds the rows' field names to those known, in the order of their first appearance. */
export function withNamesIn(known: readonly string[], rows: readonly Item[]): string[] {
  const names = new Set(known);
  for (const row of rows) for (const name in row) if (names.size < NAMES_MAX) names.add(name);
  return [...names];
}

interface Props {
  names: readonly string[];
  shown: readonly string[];
  /** Null returns to the default. */
  onChange(columns: string[] | null): void;
}

export function ColumnChooser({ names, shown, onChange }: Props) {
  const menu = useRef<HTMLDetailsElement>(null);
  useEffect(() => {
    const close = (event: Event) => {
      const isLeaving =
        event instanceof KeyboardEvent
          ? event.key === 'Escape'
          : !menu.current?.contains(event.target as Node);
      if (isLeaving) menu.current?.removeAttribute('open');
    };
    const listening = new AbortController();
    for (const type of ['pointerdown', 'keydown'])
      addEventListener(type, close, { signal: listening.signal });
    return () => listening.abort();
  }, []);
  const all = [...new Set([...names, ...shown])];
  const toggle = (name: string) =>
    onChange(all.filter((other) => shown.includes(other) !== (other === name)));
  return (
    <details ref={menu} class="column-menu">
      <summary>Columns{shown.length < all.length && ` (${shown.length} of ${all.length})`}</summary>
      <div class="card">
        {all.map((name) => (
          <label key={name}>
            <input
              type="checkbox"
              checked={shown.includes(name)}
              disabled={shown.length === 1 && shown[0] === name}
              onChange={() => toggle(name)}
            />
            <span>{name}</span>
          </label>
        ))}
        <Button kind="quiet" onClick={() => onChange(null)}>
          Reset
        </Button>
      </div>
    </details>
  );
}
