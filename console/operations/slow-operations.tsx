import { useState } from 'preact/hooks';
import { manage } from '../api/http.ts';
import { API_NAMES, type Api, type ContainerName } from '../api/types.ts';
import { ApplyAdvice } from '../query/index-advice.tsx';
import { formatMs, formatNumber } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, Select } from '../ui/parts.tsx';
import { href, route, setParams, useLoad, useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { Time } from './time.tsx';

interface Operation extends ContainerName {
  time: number;
  region: string;
  api: Api;
  operation: string;
  shape: string;
  durationMs: number;
  charge: number;
  itemsRead: number | null;
  itemsReturned: number;
  failed: boolean;
  cancelled?: boolean;
  suggestedIndexes: string[];
}

/** An operation, and how many of its shape it stands for. */
type Row = Operation & { count: number };

const POLL_MS = 5000;
const PAGE_ROWS = 25;
const ORDERS = { newest: 'Newest first', slowest: 'Slowest first', shapes: 'Slowest of each shape' };

function arranged(operations: Operation[], order: string): Row[] {
  const rows = operations.map((operation) => ({ ...operation, count: 1 }));
  if (order !== 'newest') rows.sort((a, b) => b.durationMs - a.durationMs);
  if (order !== 'shapes') return rows;
  const shapes = new Map<string, Row>();
  for (const row of rows) {
    const key = JSON.stringify([row.api, row.database, row.container, row.operation, row.shape]);
    const slowest = shapes.get(key);
    if (slowest) slowest.count++;
    else shapes.set(key, row);
  }
  return [...shapes.values()];
}

export function SlowOperations() {
  const { api = '', order = 'newest' } = useStore(route).params;
  const [shownCount, setShownCount] = useState(PAGE_ROWS);
  const loading = useLoad(
    () => manage<{ thresholdMs: number; operations: Operation[] }>('GET', 'slow'),
    [],
    POLL_MS,
  );
  const filters = (
    <>
      <Select
        label="API"
        value={api}
        options={[['', 'All'], ...Object.entries(API_NAMES)]}
        onChange={(value) => setParams({ api: value })}
      />
      <Select
        label="Show"
        value={order}
        options={Object.entries(ORDERS)}
        onChange={(value) => setParams({ order: value })}
      />
    </>
  );
  return (
    <Card title="Slow operations" actions={filters}>
      <Loaded from={loading}>
        {({ thresholdMs, operations }) => {
          const rows = arranged(
            operations.filter((one) => api === '' || one.api === api),
            order,
          );
          const text = `The server lists requests that take ${formatMs(thresholdMs)} or more, without their values. The flag --slow-ms sets that threshold.`;
          if (rows.length === 0) return <Empty title="No slow operations" text={text} />;
          return (
            <>
              <p class="muted">{text}</p>
              <ol class="slow-list">
                {rows.slice(0, shownCount).map((row, place) => (
                  <Entry key={place} row={row} />
                ))}
              </ol>
              {rows.length > shownCount && (
                <Button onClick={() => setShownCount(shownCount + PAGE_ROWS)}>
                  Show more of {rows.length}
                </Button>
              )}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

function adviceFor(index: string, api: Api): string {
  if (index.startsWith('{"remove"')) return 'Change the indexing policy';
  if (index.startsWith('{')) return 'Add to the indexing policy';
  return api === 'table' ? 'Add to the filter' : 'Create this index';
}

function Entry({ row }: { row: Row }) {
  const { api, database, container, count } = row;
  const figures = {
    Duration: formatMs(row.durationMs),
    Charge: formatNumber(row.charge, 'RU'),
    Read: formatNumber(row.itemsRead),
    Returned: formatNumber(row.itemsReturned),
  };
  return (
    <li>
      <div class="stack">
        <div class="row">
          <Badge tone="info">
            {API_NAMES[api]} {row.operation}
          </Badge>
          {row.failed && <Badge tone="bad">{row.cancelled ? 'Cancelled' : 'Failed'}</Badge>}
          {count > 1 && <Badge tone="warn">{count} times</Badge>}
          <a href={href('data', { database, container })}>
            {[database, container].filter(Boolean).join(' / ')}
          </a>
          <small class="muted">
            {row.region} · <Time unixMs={row.time} />
          </small>
        </div>
        <code>{row.shape}</code>
      </div>
      <dl>
        {Object.entries(figures).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      {row.suggestedIndexes.map((index) => (
        <div key={index} class="notice good row">
          <strong>{adviceFor(index, api)}</strong>
          <code class="grow">{index}</code>
          {index.startsWith('{') && <ApplyAdvice container={{ database, container }} advice={index} />}
          {navigator.clipboard && (
            <Button kind="quiet" onClick={() => perform('Copy', () => navigator.clipboard.writeText(index))}>
              Copy
            </Button>
          )}
        </div>
      ))}
    </li>
  );
}
