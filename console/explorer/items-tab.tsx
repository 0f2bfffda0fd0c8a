import { useRef, useState } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { API_NAMES } from '../api/types.ts';
import { Button, Empty, Loaded, Pager } from '../ui/parts.tsx';
import { href, refresh, route, setParams, useLoad, useStore } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { cqlRows } from './cql-rows.ts';
import { ItemEditor } from './item-editor.tsx';
import { type ItemSource, storedItems } from './item-source.ts';
import { RegionComparison } from './region-comparison.tsx';
import { askToUpload, download } from './transfer.ts';

export function ItemsTab({ scope, regions }: { scope: Scope; regions: string[] }) {
  const open = async () => (scope.api === 'cassandra' ? cqlRows(scope) : storedItems(scope));
  const loading = useLoad(open, [scope.reader, scope.writer]);
  return <Loaded from={loading}>{(source) => <Items source={source} regions={regions} />}</Loaded>;
}

function Items({ source, regions }: { source: ItemSource; regions: string[] }) {
  const { scope } = source;
  const { filter = '', id, key = '[]', view } = useStore(route).params;
  const picker = useRef<HTMLInputElement>(null);
  if (id && view === 'regions')
    return <RegionComparison source={source} regions={regions} id={id} partitionKey={key} />;
  const applyFilter = (event: Event) => {
    event.preventDefault();
    setParams({ filter: String(new FormData(event.target as HTMLFormElement).get('filter')) });
    refresh();
  };
  const upload = (input: HTMLInputElement) => {
    if (input.files?.[0]) askToUpload(source, input.files[0]);
    input.value = '';
  };
  return (
    <>
      <form class="row" onSubmit={applyFilter}>
        <input
          class="grow code"
          name="filter"
          aria-label="Filter"
          placeholder={source.exampleFilter}
          defaultValue={filter}
        />
        <button type="submit">Filter</button>
        <input
          ref={picker}
          type="file"
          accept=".json,.jsonl,.ndjson"
          hidden
          onChange={(event) => upload(event.currentTarget)}
        />
        <Button onClick={() => picker.current?.click()}>Upload</Button>
        <Button onClick={() => perform('Download', (report) => download(source, filter, report))}>
          Download
        </Button>
        <Button onClick={() => setParams({ view: 'new', id: undefined, key: undefined })}>New item</Button>
      </form>
      {scope.api !== 'sql' && scope.api !== 'cassandra' && (
        <p class="muted">
          These are the items as stored. The Query tab shows them as {API_NAMES[scope.api]} clients see them.
        </p>
      )}
      <div class="split">
        <ItemList key={filter} source={source} filter={filter} />
        {id && <OpenItem source={source} id={id} partitionKey={key} />}
        {!id &&
          (view === 'new' ? (
            <ItemEditor source={source} />
          ) : (
            <div class="card">
              <Empty
                title="No item selected"
                text="Choose an item to edit it, or to compare it across regions."
              />
            </div>
          ))}
      </div>
    </>
  );
}

function ItemList({ source, filter }: { source: ItemSource; filter: string }) {
  const { params } = useStore(route);
  const [trail, setTrail] = useState<string[]>([]);
  const page = useLoad(() => source.list(filter, trail.at(-1)), [trail]);
  return (
    <div class="card stack">
      <Loaded from={page}>
        {({ rows, continuation }) => (
          <>
            {rows.length === 0 && <Empty title={params.filter ? 'No item matches' : 'No items yet'} />}
            <nav class="list" aria-label="Items">
              {rows.map((item) => {
                const { id, key } = source.addressOf(item);
                return (
                  <a
                    key={key + id}
                    title={id}
                    href={href('data', { ...params, id, key, view: undefined })}
                    aria-current={id === params.id && key === params.key}
                  >
                    <span>{id}</span>
                    {key !== '[{}]' && <small>{key.slice(1, -1)}</small>}
                  </a>
                );
              })}
            </nav>
            <Pager trail={trail} next={continuation} onChange={setTrail} />
          </>
        )}
      </Loaded>
    </div>
  );
}

function OpenItem({ source, id, partitionKey }: { source: ItemSource; id: string; partitionKey: string }) {
  const { scope } = source;
  const [reloads, setReloads] = useState(0);
  const loading = useLoad(
    () => source.read(scope.reader, { id, key: partitionKey }),
    [scope.reader, id, partitionKey, reloads],
  );
  return (
    <div class="stack">
      <Loaded from={loading}>
        {(item) =>
          item ? (
            <ItemEditor source={source} item={item} onReload={() => setReloads(reloads + 1)} />
          ) : (
            <Empty title={`${scope.reader} does not have this item`}>
              <Button onClick={() => setParams({ view: 'regions' })}>Compare regions</Button>
            </Empty>
          )
        }
      </Loaded>
    </div>
  );
}
