import { useRef, useState } from 'preact/hooks';
import { Button, Empty, Loaded, Pager, Select } from '../ui/parts.tsx';
import { href, refresh, route, setParams, useLoad, useStore } from '../ui/state.ts';
import { askToDownload } from './download.ts';
import { ItemEditor, OpenItem } from './item-editor.tsx';
import type { ItemSource } from './item-source.ts';
import { RegionComparison } from './region-comparison.tsx';
import { askToUpload } from './upload.ts';

export function ItemsTab({ source, regions }: { source: ItemSource; regions: string[] }) {
  const { scope } = source;
  const { filter = '', id, key = '[]', view, region, elements = 'vertices' } = useStore(route).params;
  const picker = useRef<HTMLInputElement>(null);
  if (id && view === 'regions')
    return <RegionComparison source={source} regions={regions} id={id} partitionKey={key} />;
  const applyFilter = (event: Event) => {
    event.preventDefault();
    setParams({ filter: String(new FormData(event.target as HTMLFormElement).get('filter')) });
    refresh();
  };
  const upload = (input: HTMLInputElement) => {
    if (input.files?.[0]) askToUpload(source, input.files[0], refresh);
    input.value = '';
  };
  return (
    <>
      <form class="row" onSubmit={applyFilter}>
        {scope.api === 'gremlin' && (
          <Select
            label="Show"
            value={elements}
            options={['vertices', 'edges']}
            onChange={(name) => setParams({ elements: name, id: undefined, key: undefined })}
          />
        )}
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
        <Button
          onClick={() =>
            askToDownload(scope.container, 'All items that match the filter.', (next) =>
              source.list(filter, next, 1000),
            )
          }
        >
          Download
        </Button>
        <Button onClick={() => setParams({ view: 'new', id: undefined, key: undefined })}>New item</Button>
      </form>
      <div class="split">
        <ItemList key={scope.reader + filter} source={source} filter={filter} />
        {id && (
          <OpenItem key={[region, id, key].join()} source={source} address={{ id, key }} onChange={refresh} />
        )}
        {!id &&
          (view === 'new' ? (
            <ItemEditor source={source} onChange={refresh} />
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
