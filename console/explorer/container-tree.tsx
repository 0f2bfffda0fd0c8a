import { useMemo, useState } from 'preact/hooks';
import { API_NAMES, type Container, type Overview } from '../api/types.ts';
import { formatNumber } from '../ui/format.ts';
import { Button } from '../ui/parts.tsx';
import { href, route, useStore } from '../ui/state.ts';
import { apiOf, graphs } from './open-source.ts';

const ROWS_STEP = 200;

/** Each database, followed by its containers. */
function rowsOf({ databases, containers }: Overview, search: string): Partial<Container>[] {
  const matches = (name: string) => name.toLowerCase().includes(search.toLowerCase());
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  const found = containers
    .filter(({ database, container }) => matches(`${database}/${container}`))
    .map((container) => ({ ...container, api: apiOf(container) }))
    .sort((a, b) => compare(a.container, b.container));
  const groups = Map.groupBy(found, ({ database }) => database);
  return databases
    .filter((name) => matches(name) || groups.has(name))
    .sort(compare)
    .flatMap((database) => [{ database }, ...(groups.get(database) ?? [])]);
}

export function ContainerTree({ overview }: { overview: Overview }) {
  const { params } = useStore(route);
  const [search, setSearch] = useState('');
  const [limit, setLimit] = useState(ROWS_STEP);
  const rows = useMemo(() => rowsOf(overview, search), [overview, search, useStore(graphs)]);
  return (
    <>
      <input
        type="search"
        aria-label="Find a container"
        placeholder="Find a container"
        value={search}
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      <nav class="list" aria-label="Databases">
        {rows.slice(0, limit).map(({ database, container, api }) => (
          <a
            key={`${database}/${container ?? ''}`}
            class={api ? 'child' : 'parent'}
            title={container ?? database}
            href={href('data', { database, container, region: params.region, tab: params.tab })}
            aria-current={database === params.database && container === params.container}
          >
            <span>{container ?? database}</span>
            {api && <small>{API_NAMES[api]}</small>}
          </a>
        ))}
        {rows.length > limit && (
          <Button kind="quiet" onClick={() => setLimit(limit + ROWS_STEP)}>
            Show more ({formatNumber(rows.length - limit)})
          </Button>
        )}
      </nav>
      {rows.length === 0 && <p class="muted">{search ? 'Nothing matches.' : 'No databases yet.'}</p>}
    </>
  );
}
