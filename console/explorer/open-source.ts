import { useRef } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { type Item, isItem } from '../api/json.ts';
import { pathOf, readPage } from '../api/sql.ts';
import type { Api, Container } from '../api/types.ts';
import { type Loading, Store, useLoad } from '../ui/state.ts';
import { TABLE_DATABASE } from './catalog-actions.ts';
import { cqlRows } from './cql-rows.ts';
import { graphElements } from './graph-elements.ts';
import { type ItemSource, sqlItems } from './item-source.ts';
import { mongoDocuments } from './mongo-documents.ts';
import { tableEntities } from './table-entities.ts';

const SOURCES = {
  sql: sqlItems,
  mongo: mongoDocuments,
  cassandra: cqlRows,
  gremlin: graphElements,
  table: tableEntities,
};

const SAMPLE_SIZE = 10;

/** By rid: whether a NoSQL container is shown as a graph, as its items suggest or the user has chosen. */
export const graphs = new Store<Record<string, boolean>>({});

export function showAsGraph({ rid }: Container, isGraph: boolean): void {
  graphs.set({ ...graphs.value, [rid]: isGraph });
}

function isElement(item: Item): boolean {
  const isEntries = (value: unknown) => Array.isArray(value) && isItem(value[0]) && '_value' in value[0];
  return '_isEdge' in item || ('label' in item && ('_birth' in item || Object.values(item).some(isEntries)));
}

/** Any NoSQL container can serve as a graph, and only its items tell. */
export async function detectGraph(region: string, container: Container): Promise<void> {
  if (apiOf(container) !== 'sql' || container.rid in graphs.value) return;
  const { rows } = await readPage(region, pathOf(container, 'docs'), { size: SAMPLE_SIZE });
  if (rows.some(isElement)) showAsGraph(container, true);
}

/** Table clients also see a container that the NoSQL API created in their layout. */
export function apiOf({ api, rid, database, partitionKey }: Container): Api {
  if (graphs.value[rid]) return 'gremlin';
  return database === TABLE_DATABASE && /^\/["']?\$pk["']?$/.test(partitionKey.join()) ? 'table' : api;
}

/** The source follows the scope's regions without loading again, so that a failover keeps an open editor. */
export function useSource(scope: Scope, isEdges: boolean): Loading<ItemSource> {
  const live = Object.assign(useRef({ ...scope }).current, scope);
  return useLoad(async () => SOURCES[scope.api](live, isEdges), [isEdges, scope.rid]);
}
