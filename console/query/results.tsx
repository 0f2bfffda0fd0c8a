import { useMemo, useState } from 'preact/hooks';
import { fieldsOf, jsonOf } from '../api/json.ts';
import { indent } from '../api/json-text.ts';
import type { Page } from '../api/sql.ts';
import { formatCount, formatNumber } from '../ui/format.ts';
import { Button, Empty, Scroll, Table, Tabs } from '../ui/parts.tsx';
import { elementsIn, Graph } from './graph.tsx';
import { Plan } from './plan.tsx';
import type { Result } from './use-query.ts';

const COLUMNS_MAX = 40;
const CELL_LENGTH_MAX = 120;

export function Results({
  result: { scope, language, pages },
  onMore,
}: {
  result: Result;
  onMore: () => Promise<void>;
}) {
  const [wanted, setWanted] = useState(0);
  const [chosen, setView] = useState('');
  const index = Math.min(wanted, pages.length - 1);
  const { rows, charge, continuation, headers } = pages[index] as Page;
  const elements = useMemo(() => (language === 'gremlin' ? elementsIn(rows) : []), [rows]);
  const plan = headers?.get('x-orrery-explain');
  const views = [...(elements.length > 0 ? ['Graph'] : []), 'Table', 'JSON', ...(plan ? ['Plan'] : [])];
  const view = views.includes(chosen) ? chosen : (views[0] ?? '');
  const next = async () => {
    if (index === pages.length - 1) await onMore();
    setWanted(index + 1);
  };
  return (
    <section class="card stack" aria-label="Results">
      <div class="row">
        <div class="grow">
          <Tabs label="View" value={view} options={views} onChange={setView} />
        </div>
        <span class="muted" role="status">
          Page {index + 1} · {formatCount(rows.length, 'row')} · {formatNumber(charge, 'RU', 2)} ·{' '}
          {scope.reader}
        </span>
        <Button disabled={index === 0} onClick={() => setWanted(index - 1)}>
          Previous
        </Button>
        <Button disabled={!continuation} onClick={next}>
          Next
        </Button>
      </div>
      {view === 'Graph' && <Graph scope={scope} elements={elements} />}
      {view === 'Table' && <Rows rows={rows} />}
      {view === 'JSON' && (
        <Scroll>
          <pre>{indent(`[${rows.map(jsonOf).join()}]`)}</pre>
        </Scroll>
      )}
      {view === 'Plan' && plan && <Plan explanation={JSON.parse(decodeURIComponent(plan))} />}
    </section>
  );
}

function cellOf(value: unknown): string {
  const text = typeof value === 'string' ? value : (JSON.stringify(value) ?? '');
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text;
}

function Rows({ rows }: { rows: unknown[] }) {
  if (rows.length === 0) return <Empty title="The statement returned no rows" />;
  const records = rows.map((row) => new Map(Object.entries(fieldsOf(row))));
  const names = [...new Set(records.flatMap((record) => [...record.keys()]))];
  const head = names.slice(0, COLUMNS_MAX);
  return (
    <>
      <Table head={head} rows={records.map((record) => head.map((name) => cellOf(record.get(name))))} />
      {names.length > head.length && <p class="muted">The JSON view has all {names.length} properties.</p>}
    </>
  );
}
