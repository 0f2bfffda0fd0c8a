/** The Items tab's grid, with its count, columns and selection. */
import { useMemo, useState } from 'preact/hooks';
import { pathOf, sql } from '../api/sql.ts';
import { askToDelete } from '../ui/dialog.tsx';
import { formatCount, formatNumber } from '../ui/format.ts';
import { Button, Empty, Problem, Progress } from '../ui/parts.tsx';
import { href, route, setParams, useLoad, useStore } from '../ui/state.ts';
import { perform, type Report } from '../ui/tasks.tsx';
import { COLUMNS_SHOWN, ColumnChooser } from './columns.tsx';
import { Grid, type Selection } from './grid.tsx';
import { closeItem, deletionText } from './item-editor.tsx';
import { CHANGED, type Entry, type ItemList, isSameAddress } from './item-list.ts';
import type { Sort } from './item-source.ts';
import { useStored } from './stored.ts';
import { releaseDrafts } from './unsaved.ts';

const DELETIONS_AT_ONCE = 6;

const identityOf = ({ id, key }: Entry) => key + id;

/** Deletes the versions that the grid shows. An item that has changed since stays, and so stays selected. */
async function deleteEntries(list: ItemList, entries: Entry[], report: Report): Promise<void> {
  const deleted = new Set<Entry>();
  const failures: string[] = [];
  const queue = entries.values();
  const work = async () => {
    for (const entry of queue) {
      await list.source.remove(entry.item).then(
        () => deleted.add(entry),
        ({ message }: Error) => failures.push(`${entry.id}: ${message}`),
      );
      report(`${formatNumber(deleted.size)} of ${formatNumber(entries.length)}`);
    }
  };
  await Promise.all(Array.from({ length: DELETIONS_AT_ONCE }, work));
  list.drop((entry) => deleted.has(entry));
  if ([...deleted].some((entry) => isSameAddress(entry, route.value.params))) {
    releaseDrafts();
    closeItem();
  }
  if (failures.length > 0)
    throw new Error(`${formatCount(failures.length, 'item')} could not be deleted. ${failures[0]}`);
}

function useSelection(list: ItemList): Selection & { entries: Entry[] } {
  const { entries: all } = list.value;
  const [chosen, setChosen] = useState(new Set<string>());
  const entries = useMemo(
    () => (chosen.size === 0 ? [] : all.filter((entry) => chosen.has(identityOf(entry)))),
    [all, chosen],
  );
  const isAll = entries.length === all.length;
  return {
    entries,
    isAll,
    has: (index) => chosen.has(identityOf(all[index] as Entry)),
    toggle(index) {
      if (index === undefined) return setChosen(new Set(isAll ? [] : all.map(identityOf)));
      const next = new Set(chosen);
      const identity = identityOf(all[index] as Entry);
      if (!next.delete(identity)) next.add(identity);
      setChosen(next);
    },
  };
}

async function countMatches({ source, filter }: ItemList, report: Report): Promise<number> {
  const counted = await source.count?.(filter);
  if (counted !== undefined) return counted;
  let count = 0;
  let continuation: string | undefined;
  do {
    const page = await source.list(filter, continuation);
    count += page.rows.length;
    continuation = page.continuation;
    report(formatCount(count, 'item'));
  } while (continuation);
  return count;
}

/** A container's size is free to read. Counting matches costs a query, so it waits for a click. */
function Count({ list }: { list: ItemList }) {
  const { scope } = list.source;
  const { entries, offset, hasMore } = list.value;
  const [counted, setCounted] = useState<number>();
  // A table's static columns and a graph's edges are stored as items too.
  const isWhole = list.filter.trim() === '' && scope.api !== 'cassandra' && scope.api !== 'gremlin';
  const usage = useLoad(async () => {
    if (!isWhole) return undefined;
    const quota = { 'x-ms-documentdb-populatequotainfo': 'true' };
    const { headers } = await sql(scope.reader, 'GET', pathOf(scope), undefined, quota);
    return /documentsCount=(\d+)/.exec(headers.get('x-ms-resource-usage') ?? '')?.[1];
  }, []);
  const last = offset + entries.length;
  const total = hasMore ? (counted ?? usage.data) : last;
  const range = `${formatNumber(offset + 1)}–${formatNumber(last)}`;
  const count = () =>
    perform('Count the items', async (report) => setCounted(await countMatches(list, report)));
  if (total !== undefined)
    return (
      <span role="status">
        {(hasMore || offset > 0) && `${range} of `}
        {formatCount(Number(total), 'item')}
      </span>
    );
  return (
    <>
      <span role="status">Items {range}</span>
      <Button kind="quiet" onClick={count}>
        Count
      </Button>
    </>
  );
}

function Notice({ list }: { list: ItemList }) {
  const { entries, isLoading, hasMore, error } = list.value;
  if (error)
    return (
      <Problem error={error}>
        <Button onClick={() => list.restart()}>Retry</Button>
        {list.sort && (
          <Button onClick={() => setParams({ sort: undefined, order: undefined })}>Do not sort</Button>
        )}
      </Problem>
    );
  if (entries.length > 0) return null;
  if (!isLoading && !hasMore) return <Empty title={list.filter ? 'No item matches' : 'No items yet'} />;
  return (
    <div class="empty">
      <Progress />
    </div>
  );
}

/** Clicks on one column sort up, then down, then not at all. */
function sortBy(column: string, sort: Sort | undefined): void {
  if (sort?.column !== column) setParams({ sort: column, order: undefined });
  else setParams(sort.isDescending ? { sort: undefined, order: undefined } : { order: 'desc' });
}

export function ItemGrid({ list }: { list: ItemList }) {
  const { params } = useStore(route);
  const { source } = list;
  const { entries, names, offset, hasMore, isLoading, error } = list.value;
  const topic = params.elements === 'edges' ? 'edgeColumns' : 'columns';
  const [chosen, choose] = useStored<string[] | null>(localStorage, topic, source.scope, () => null);
  const own = names.filter((name) => name !== CHANGED);
  const columns = chosen ?? [...own.slice(0, COLUMNS_SHOWN), ...names.filter((name) => name === CHANGED)];
  const rows = useMemo(() => entries.map(({ fields }) => fields), [entries]);
  const selection = useSelection(list);
  const addressAt = (index: number) => ({
    id: entries[index]?.id,
    key: entries[index]?.key,
    view: undefined,
  });
  const selected = formatCount(selection.entries.length, 'item');
  const remove = () => {
    const doomed = () => list.value.entries.filter((entry) => identities.has(identityOf(entry)));
    const identities = new Set(selection.entries.map(identityOf));
    askToDelete(selected, deletionText(source), (_values, report) => deleteEntries(list, doomed(), report));
  };
  return (
    <section class="card stack grid-card" aria-label="Items">
      {entries.length > 0 && (
        <div class="row grid-bar">
          <Count list={list} />
          {isLoading && <Progress />}
          {list.sort && !source.canSort && hasMore && (
            <small class="muted">Only the loaded items are sorted</small>
          )}
          <span class="grow" />
          {selection.entries.length > 0 && (
            <Button kind="danger" onClick={remove}>
              Delete {selected}
            </Button>
          )}
          {offset > 0 && <Button onClick={() => list.restart()}>First items</Button>}
          {hasMore && list.isFull && <Button onClick={() => list.restart(true)}>Next items</Button>}
          <ColumnChooser names={names} shown={columns} onChange={choose} />
        </div>
      )}
      <Notice list={list} />
      {entries.length > 0 && (
        <Grid
          label="Items"
          rows={rows}
          columns={columns}
          current={params.id ? entries.findIndex((entry) => isSameAddress(entry, params)) : -1}
          selection={selection}
          sort={list.sort}
          onSort={(column) => sortBy(column, list.sort)}
          openingColumn={source.keyFields.at(['table', 'cassandra'].includes(source.scope.api) ? -1 : 0)}
          opener={(index, text) => <a href={href('data', { ...params, ...addressAt(index) })}>{text}</a>}
          onOpen={(index) => setParams(addressAt(index))}
          onNearEnd={error ? undefined : () => void list.loadMore()}
        />
      )}
    </section>
  );
}
