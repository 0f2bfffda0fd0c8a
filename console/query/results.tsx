import { useMemo, useState } from 'preact/hooks';
import { fieldsOf, type Item, isItem, jsonOf } from '../api/json.ts';
import { indent } from '../api/json-text.ts';
import type { Page } from '../api/sql.ts';
import { COLUMNS_SHOWN, ColumnChooser, withNamesIn } from '../explorer/columns.tsx';
import { askToDownload } from '../explorer/download.ts';
import { Grid } from '../explorer/grid.tsx';
import type { ItemAddress, ItemSource } from '../explorer/item-source.ts';
import { formatCount, formatNumber } from '../ui/format.ts';
import { Button, Card, Empty, Scroll, Tabs } from '../ui/parts.tsx';
import { setParams, useLoad } from '../ui/state.ts';
import { elementsIn, Graph } from './graph.tsx';
import { MongoPlan, Plan } from './plan.tsx';
import { fetchPage, readsOwnItems } from './statements.ts';
import type { Result } from './use-query.ts';

interface Props {
  result: Result;
  source?: ItemSource;
}

/** A read runs again from its start, on a cursor of its own. A statement that writes must not run twice. */
function download(result: Result): void {
  const read = async (continuation?: string) => {
    if (!result.mayWrite) return fetchPage(result, continuation);
    return { charge: 0, rows: result.pages.flatMap(({ rows }) => rows) };
  };
  askToDownload(`${result.scope.container}-results`, 'The rows of all pages.', { kind: 'results', read });
}

/** Unlike the table and a download, the JSON of a NoSQL item has its system properties. */
function textOf({ language }: Result, row: unknown): string {
  return language === 'sql' ? JSON.stringify(row) : jsonOf(row);
}

export function Results({ result, source, onMore }: Props & { onMore: () => Promise<void> }) {
  const { scope, language, pages, mayWrite } = result;
  const [wanted, setWanted] = useState(0);
  const [chosen, setView] = useState('');
  const [columns, setColumns] = useState<string[] | null>(null);
  const index = Math.min(wanted, pages.length - 1);
  const { rows, charge, continuation, headers } = pages[index] as Page;
  const elements = useMemo(() => (language === 'gremlin' ? elementsIn(rows) : []), [rows]);
  const records = useMemo(() => rows.map(fieldsOf), [rows]);
  const names = useMemo(() => withNamesIn([], records), [rows]);
  const shown = columns ?? (names.length > 0 ? names.slice(0, COLUMNS_SHOWN) : ['value']);
  const plan = headers?.get('x-orrery-explain');
  const hasPlan = plan || (language === 'mongo' && !mayWrite);
  const views = [...(elements.length > 0 ? ['Graph'] : []), 'Table', 'JSON', ...(hasPlan ? ['Plan'] : [])];
  const view = views.includes(chosen) ? chosen : (views[0] ?? '');
  const next = async () => {
    if (index === pages.length - 1) await onMore();
    setWanted(index + 1);
  };
  // A MongoDB cursor reads ahead, and its request pays for all that it has read.
  const isPrepaid = index > 0 && charge === 0 && rows.length > 0;
  const cost = isPrepaid ? 'paid with an earlier page' : formatNumber(charge, 'RU', 2);
  return (
    <section class="card stack" aria-label="Results">
      <div class="row">
        <Tabs label="View" value={view} options={views} onChange={setView} />
        <span class="grow" />
        <span class="muted" role="status">
          Page {index + 1} · {formatCount(rows.length, 'row')} · {cost} ·{' '}
          {mayWrite ? scope.writer : scope.reader}
        </span>
        <div class="row result-actions">
          {(index > 0 || continuation) && (
            <>
              <Button disabled={index === 0} onClick={() => setWanted(index - 1)}>
                Previous
              </Button>
              <Button disabled={!continuation} onClick={next}>
                Next
              </Button>
            </>
          )}
          <Button onClick={() => download(result)}>Download</Button>
          {view === 'Table' && names.length > 1 && (
            <ColumnChooser names={names} shown={shown} onChange={setColumns} />
          )}
        </div>
      </div>
      {view === 'Graph' && <Graph scope={scope} elements={elements} />}
      {view === 'Table' && <Rows key={index} {...{ result, source, rows, records }} columns={shown} />}
      {view === 'JSON' && (
        <Scroll>
          <pre>{indent(`[${rows.map((row) => textOf(result, row)).join()}]`)}</pre>
        </Scroll>
      )}
      {view === 'Plan' &&
        (plan ? (
          <Plan container={scope} explanation={JSON.parse(decodeURIComponent(plan))} />
        ) : (
          <MongoPlan statement={result} />
        ))}
    </section>
  );
}

/**
 * Where the Items tab has the row. A join, a group or an alias can give a row the key of an unrelated item,
 * so the item with that key must have all of the row's values.
 */
async function addressOf({ result, source }: Props, row: unknown): Promise<ItemAddress | undefined> {
  if (!isItem(row) || !source?.keyFields.every((name) => name in row) || !readsOwnItems(result))
    return undefined;
  const address = source.addressOf(row);
  const item = await source.read(source.scope.reader, address);
  const isPartOf = (whole: unknown, part: unknown): boolean =>
    isItem(whole) && isItem(part)
      ? Object.keys(part).every((name) => isPartOf(whole[name], part[name]))
      : JSON.stringify(whole) === JSON.stringify(part);
  // The item may have changed since the query, but it has kept its resource id.
  return item && ((row._rid !== undefined && row._rid === item._rid) || isPartOf(item, row))
    ? address
    : undefined;
}

function Rows({
  rows,
  records,
  columns,
  ...props
}: Props & { rows: unknown[]; records: Item[]; columns: string[] }) {
  const [current, setCurrent] = useState(-1);
  const { data: address } = useLoad(
    () => addressOf(props, rows[current]),
    [current, props.source === undefined],
  );
  if (rows.length === 0) return <Empty title="The statement returned no rows" />;
  const actions = (
    <>
      {address && (
        <Button kind="quiet" onClick={() => setParams({ ...address, tab: 'items', view: undefined })}>
          Edit the item
        </Button>
      )}
      <Button kind="quiet" onClick={() => setCurrent(-1)}>
        Close
      </Button>
    </>
  );
  return (
    <div class={current < 0 ? 'browser results' : 'browser results has-detail'}>
      <Grid
        label="Rows"
        {...{ columns, current }}
        rows={records}
        onOpen={setCurrent}
        opener={(index, text) => (
          <button type="button" onClick={() => setCurrent(index)}>
            {text}
          </button>
        )}
      />
      {current >= 0 && (
        <Card title={`Row ${current + 1}`} actions={actions}>
          <Scroll>
            <pre>{indent(textOf(props.result, rows[current]))}</pre>
          </Scroll>
        </Card>
      )}
    </div>
  );
}
