/** The building blocks of every page. */
import type { ComponentChildren as Children } from 'preact';
import { useId, useState } from 'preact/hooks';
import { type Loading, refresh } from './state.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'plain';

interface ButtonProps {
  kind?: 'primary' | 'danger' | 'quiet';
  label?: string;
  disabled?: boolean;
  /** Its action moves the rows of its table, so the second half of a double click would hit another row. */
  movesRows?: boolean;
  onClick: () => unknown;
  children: Children;
}

/** Ignores further clicks until the promise that `onClick` returns has settled. */
export function Button({ kind, label, disabled, movesRows, onClick, children }: ButtonProps) {
  const [isBusy, setBusy] = useState(false);
  const click = ({ detail: clickCount }: MouseEvent) => {
    const work = isBusy || (movesRows && clickCount > 1) ? undefined : onClick();
    if (!(work instanceof Promise)) return;
    setBusy(true);
    void work.finally(() => setBusy(false));
  };
  return (
    <button
      type="button"
      class={kind}
      aria-label={label}
      aria-busy={isBusy}
      disabled={disabled}
      onClick={click}
    >
      {children}
    </button>
  );
}

export function Badge({ tone = 'plain', children }: { tone?: Tone; children: Children }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Heading({ title, text, children }: { title: string; text: string; children?: Children }) {
  return (
    <div class="row heading">
      <div class="grow">
        <h1>{title}</h1>
        <p class="muted">{text}</p>
      </div>
      {children}
    </div>
  );
}

export function Card({
  title,
  actions,
  children,
}: {
  title: string;
  actions?: Children;
  children: Children;
}) {
  return (
    <section class="card stack">
      <div class="row">
        <h2 class="grow">{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  );
}

export function Empty({ title, text, children }: { title: string; text?: string; children?: Children }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {text && <p class="muted">{text}</p>}
      {children}
    </div>
  );
}

export function Problem({ error, children }: { error?: Error; children?: Children }) {
  return error ? (
    <div class="notice bad row" role="alert">
      <span class="grow">{error.message}</span>
      {children}
    </div>
  ) : null;
}

export function Progress({ text = 'Loading…' }: { text?: string }) {
  return (
    <span class="progress" role="status">
      {text}
    </span>
  );
}

/** Shows progress, the error, or the data. Data stays on screen when a reload fails. */
export function Loaded<T>({
  from: { data, error },
  children,
}: {
  from: Loading<T>;
  children: (data: T) => Children;
}) {
  if (data === undefined && error === undefined)
    return (
      <div class="empty">
        <Progress />
      </div>
    );
  return (
    <>
      <Problem error={error}>
        <Button onClick={refresh}>Retry</Button>
      </Problem>
      {data !== undefined && children(data)}
    </>
  );
}

/** A scrolling area that the keyboard can reach. */
export function Scroll({ children }: { children: Children }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll only what has the focus
    <div class="scroll" tabIndex={0}>
      {children}
    </div>
  );
}

export function Table({ head, rows }: { head: readonly string[]; rows: readonly Children[][] }) {
  return (
    <Scroll>
      <table>
        <thead>
          <tr>
            {head.map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>
              {cells.map((cell, column) => (
                <td key={column}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

export type Option = string | readonly [value: string, label: string, isDisabled?: boolean];

interface ChoiceProps {
  label: string;
  value: string;
  options: readonly Option[];
  onChange: (value: string) => void;
}

function expand(options: readonly Option[]): Exclude<Option, string>[] {
  return options.map((option) => (typeof option === 'string' ? [option, option] : option));
}

/** `isBare`: its place explains the list, so only screen readers get the label. */
export function Select({ label, value, options, onChange, isBare }: ChoiceProps & { isBare?: boolean }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id} class={isBare ? 'unseen' : undefined}>
        {label}
      </label>
      <select id={id} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {expand(options).map(([name, text, isDisabled]) => (
          <option key={name} value={name} disabled={isDisabled}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

export function Tabs({ label, value, options, onChange }: ChoiceProps) {
  return (
    <nav class="tabs" aria-label={label}>
      {expand(options).map(([name, text]) => (
        <button key={name} type="button" aria-current={name === value} onClick={() => onChange(name)}>
          {text}
        </button>
      ))}
    </nav>
  );
}

/** `trail` holds the continuations that led to the current page. */
export function Pager({
  trail,
  next,
  onChange,
}: {
  trail: string[];
  next?: string;
  onChange: (trail: string[]) => void;
}) {
  if (trail.length === 0 && !next) return null;
  return (
    <div class="row">
      <Button disabled={trail.length === 0} onClick={() => onChange(trail.slice(0, -1))}>
        Previous
      </Button>
      <span class="muted">Page {trail.length + 1}</span>
      <Button disabled={!next} onClick={() => next && onChange([...trail, next])}>
        Next
      </Button>
    </div>
  );
}
