import { useLayoutEffect, useState } from 'preact/hooks';
import { manage, serverRoot } from '../api/http.ts';
import { Badge, Button, Card, Empty, Loaded, Select, Table } from '../ui/parts.tsx';
import { refresh, route, setParams, useLoad, useStore } from '../ui/state.ts';
import { Time } from './time.tsx';

export interface AuditEntry {
  time: string;
  /** Absent from the entry that gives the outcome of a long-running operation. */
  caller?: string;
  address?: string;
  forwardedFor?: string;
  method: string;
  path: string;
  /** The HTTP status, or that outcome. */
  status: number | string;
  body?: unknown;
  error?: unknown;
}

const ROWS_AT_ONCE = 50;
/** A search reads at most this many of the server's pages for those rows. */
const PAGES_AT_ONCE = 10;
const OUTCOMES = Object.entries({ '': 'Any', succeeded: 'Succeeded', failed: 'Failed' });

const hasSucceeded = ({ status }: Pick<AuditEntry, 'status'>) =>
  status === 'Succeeded' || Number(status) < 400;

/** A refused request may have had any path. */
function readable(path: string): string {
  try {
    return decodeURI(path);
  } catch {
    return path;
  }
}

/** One page of the server's log, which covers all accounts. */
export function loadAudit(before?: number): Promise<{ value: AuditEntry[]; before?: number }> {
  const path = `${serverRoot()}/audit${before ? `?before=${before}` : ''}`;
  return manage<{ value: AuditEntry[] }>('GET', path);
}

function rowOf({ time, caller, address, forwardedFor, method, path, status, body, error }: AuditEntry) {
  const details = body ?? error;
  const request = `${method} ${readable(path).replace(/^\/subscriptions\/.*\/providers\/[^/]+/, '…')}`;
  return [
    <Time unixMs={new Date(time).getTime()} />,
    <details class="wrapping wide">
      <summary>
        <code>{request}</code>
      </summary>
      <pre>{[path, ...(details ? [JSON.stringify(details, null, 2)] : [])].join('\n')}</pre>
    </details>,
    <Badge tone={hasSucceeded({ status }) ? 'good' : 'bad'}>{status}</Badge>,
    <span class="wrapping">
      {caller ?? 'the server'}{' '}
      <small class="muted">{forwardedFor ? `${forwardedFor} via ${address}` : address}</small>
    </span>,
  ];
}

/** The newest `count` entries that have every word of `filter`, as far as a bounded search finds them. */
async function search(filter: string, outcome: string, count: number) {
  const words = filter.toLowerCase().split(/\s+/);
  const matches = (entry: AuditEntry) => {
    const { time, caller, address, method, path, status, body } = entry;
    const text = [time, caller, address, method, readable(path), status, body && JSON.stringify(body)].join(
      ' ',
    );
    const fits = outcome === '' || hasSucceeded(entry) === (outcome === 'succeeded');
    return fits && words.every((word) => text.toLowerCase().includes(word));
  };
  const found: AuditEntry[] = [];
  let before: number | undefined;
  let pagesLeft = (count / ROWS_AT_ONCE) * PAGES_AT_ONCE;
  do {
    const page = await loadAudit(before);
    found.push(...page.value.filter(matches));
    before = page.before;
  } while (before !== undefined && found.length < count && --pagesLeft > 0);
  return { entries: found.slice(0, count), hasOlder: before !== undefined || found.length > count };
}

function Entries({ filter, outcome }: { filter: string; outcome: string }) {
  const [count, setCount] = useState(ROWS_AT_ONCE);
  const loading = useLoad(() => search(filter, outcome, count), []);
  const showOlder = () => {
    setCount(count + ROWS_AT_ONCE);
    refresh();
  };
  return (
    <Loaded from={loading}>
      {({ entries, hasOlder }) => (
        <>
          {entries.length > 0 ? (
            <Table head={['Time', 'Request', 'Status', 'Caller']} rows={entries.map(rowOf)} />
          ) : (
            <Empty
              title={filter || outcome ? `No ${hasOlder ? 'recent ' : ''}entry matches` : 'No entries yet'}
            />
          )}
          {hasOlder && (
            <div class="row">
              <Button onClick={showOlder}>Older entries</Button>
            </div>
          )}
        </>
      )}
    </Loaded>
  );
}

export function AuditLog() {
  const { filter = '', outcome = '' } = useStore(route).params;
  const [typed, setTyped] = useState(filter);
  useLayoutEffect(() => setTyped(filter), [filter]);
  const apply = (event: Event) => {
    event.preventDefault();
    setParams({ filter: typed.trim() });
  };
  return (
    <Card title="Audit log">
      <p class="muted">
        Changes, disclosures of keys, backups and failed sign-ins, in all accounts of this server.
      </p>
      <form class="row" onSubmit={apply}>
        <input
          class="audit-filter"
          aria-label="Filter"
          placeholder="Words, such as DELETE orders"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <button type="submit">Search</button>
        <Select
          label="Outcome"
          value={outcome}
          options={OUTCOMES}
          onChange={(one) => setParams({ outcome: one })}
        />
      </form>
      <Entries key={`${outcome} ${filter}`} filter={filter} outcome={outcome} />
    </Card>
  );
}
