import { useRef } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import type { Api, Container } from '../api/types.ts';
import { type Loading, useLoad } from '../ui/state.ts';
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

/** Table clients also see a container that the NoSQL API created in their layout. */
export function apiOf({ api, database, partitionKey }: Container): Api {
  return database === TABLE_DATABASE && /^\/["']?\$pk["']?$/.test(partitionKey.join()) ? 'table' : api;
}

/** The source follows the scope's regions without loading again, so that a failover keeps an open editor. */
export function useSource(scope: Scope, isEdges: boolean): Loading<ItemSource> {
  const live = Object.assign(useRef({ ...scope }).current, scope);
  return useLoad(async () => SOURCES[scope.api](live, isEdges), [isEdges]);
}
