/** Partition keys and their ranges, as a client sees them. */
import { childOf, type Json, type JsonObject, plainScalar, stringifyJson } from '../../base/index.ts';
import {
  type PartitionKey,
  type PartitionKeyDefinition,
  parsePartitionKeyDefinition,
  splitPath,
} from '../../resource/index.ts';
import type { SqlClient } from './sql-client.ts';

export interface KeyRange {
  readonly id: string;
  readonly minInclusive: string;
  readonly maxExclusive: string;
  readonly parents?: readonly string[];
}

/** The definition of a partition key from its comma-separated paths. The leading slash is optional. */
export function partitionKeyOf(text: string): { paths: string[]; kind: string; version: number } {
  const paths = text.split(',').map((path) => path.trim().replace(/^\/?/, '/'));
  return { paths, kind: paths.length > 1 ? 'MultiHash' : 'Hash', version: 2 };
}

export async function readPartitionKey(client: SqlClient, link: string): Promise<PartitionKeyDefinition> {
  const { text } = await client.demand({ method: 'GET', path: link });
  return parsePartitionKeyDefinition(JSON.parse(text).partitionKey);
}

/** The top-level properties in which the paths begin. */
export function keyNamesOf(paths: readonly string[]): string[] {
  return paths.map((path) => splitPath(path)[0] ?? '');
}

/** Makes the function that gives an item's key. It takes the results of `parseExact` too. */
export function keyReader({ paths }: PartitionKeyDefinition): (item: JsonObject) => PartitionKey {
  const steps = paths.map(splitPath);
  return (item) =>
    steps.map((names) => {
      return plainScalar(names.reduce<Json | undefined>(childOf, item));
    });
}

/** The key in the JSON form of a request's partition key header. */
export function keyText({ systemKey }: PartitionKeyDefinition, key: PartitionKey): string {
  if (systemKey && key[0] === undefined) return '[]';
  return stringifyJson(key.map((value) => (value === undefined ? {} : value)));
}

/** The ranges of a container, in the order of their keys. */
export async function readRanges(client: SqlClient, link: string): Promise<KeyRange[]> {
  const ranges = await client.list<KeyRange>(`${link}/pkranges`, 'PartitionKeyRanges');
  // A listing that overlaps a split contains the parent as well as its children.
  const gone = new Set(ranges.flatMap(({ parents = [] }) => parents));
  return ranges.filter(({ id }) => !gone.has(id)).sort((a, b) => (a.minInclusive < b.minInclusive ? -1 : 1));
}
