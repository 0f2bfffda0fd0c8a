import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Item } from '../api/json.ts';
import { Button, Select } from '../ui/parts.tsx';
import { route, setParams, useStore } from '../ui/state.ts';
import { askToDownload } from './download.ts';
import { ItemEditor, OpenItem } from './item-editor.tsx';
import { ItemGrid } from './item-grid.tsx';
import { type ItemList, isSameAddress, useItemList } from './item-list.ts';
import { type ItemSource, isId } from './item-source.ts';
import { RegionComparison } from './region-comparison.tsx';
import { askToUpload } from './upload/upload.ts';

const ELEMENTS = Object.entries({ vertices: 'Vertices', edges: 'Edges' });

export function ItemsTab({ source, regions }: { source: ItemSource; regions: string[] }) {
  const { filter = '', id, key = '[]', view, region, sort, order } = useStore(route).params;
  const list = useItemList(
    source,
    filter,
    sort ? { column: sort, isDescending: order === 'desc' } : undefined,
  );
  if (id && view === 'regions')
    return <RegionComparison source={source} regions={regions} id={id} partitionKey={key} />;
  const onChange = (before: Item | undefined, after: Item | undefined) => {
    if (before === undefined || (after && !isSameAddress(source.addressOf(before), source.addressOf(after))))
      void list.restart();
    else if (after) list.replace(after);
    else {
      const address = source.addressOf(before);
      list.drop((entry) => isSameAddress(entry, address));
    }
  };
  return (
    <>
      <Toolbar list={list} />
      <div class={id || view === 'new' ? 'browser has-detail' : 'browser'}>
        <ItemGrid key={[source.scope.reader, filter, sort, order, list.generation].join()} list={list} />
        {id && (
          <OpenItem
            key={[region, id, key].join()}
            source={source}
            address={{ id, key }}
            onChange={onChange}
          />
        )}
        {!id && view === 'new' && <ItemEditor key={region} source={source} onChange={onChange} />}
      </div>
    </>
  );
}

function Toolbar({ list }: { list: ItemList }) {
  const { source, filter } = list;
  const { elements = 'vertices' } = route.value.params;
  const picker = useRef<HTMLInputElement>(null);
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (field.current) field.current.value = filter;
  }, [filter]);
  const applyFilter = (event: Event) => {
    event.preventDefault();
    const typed = field.current?.value ?? '';
    const text = isId(typed) ? source.idFilter(typed.trim()) : typed;
    if (text === filter) void list.restart();
    else setParams({ filter: text });
  };
  const upload = (input: HTMLInputElement) =>
    askToUpload(input, {
      writer: source.scope.writer,
      scope: source.scope,
      onEnd: () => void list.restart(),
    });
  const download = () =>
    askToDownload(source.scope.container, filter ? 'All items that match the filter.' : 'All items.', {
      kind: 'items',
      source,
      filter,
    });
  return (
    <form class="row item-tools" onSubmit={applyFilter}>
      {source.scope.api === 'gremlin' && (
        <Select
          label="Show"
          value={elements}
          options={ELEMENTS}
          onChange={(name) => setParams({ elements: name, id: undefined, key: undefined })}
        />
      )}
      <input
        ref={field}
        class="grow code"
        aria-label="Filter"
        placeholder={`An id, or ${source.exampleFilter}`}
      />
      <button type="submit">Filter</button>
      <input ref={picker} type="file" hidden onChange={(event) => upload(event.currentTarget)} />
      <Button onClick={() => picker.current?.click()}>Upload</Button>
      <Button onClick={download}>Download</Button>
      <Button kind="primary" onClick={() => setParams({ view: 'new', id: undefined, key: undefined })}>
        New item
      </Button>
    </form>
  );
}
