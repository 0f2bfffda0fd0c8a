/** What a folder and an archive of mongodump say about a collection. */
import type { JsonObject, SeriesFields } from '../../../base/index.ts';

export interface DumpedCollection {
  /** The id of its container. */
  readonly id: string;
  /** The path of its documents. A view has none. */
  readonly file: string | undefined;
  /** For `ApiDefinition`. */
  readonly settings: string;
  readonly indexes: readonly JsonObject[];
}

export interface Metadata {
  readonly collectionName?: string;
  readonly options?: JsonObject;
  readonly indexes?: readonly JsonObject[];
}

export const SERVER_DATABASES = ['admin', 'config', 'local'];
export const SERVER_COLLECTION = /^(system\.|(\$|%24)admin\.)/;

export function dumpedCollection(
  name: string,
  file: string | undefined,
  { collectionName = name, options = {}, indexes = [] }: Metadata,
): DumpedCollection {
  return {
    // The MongoDB API escapes what a container's id cannot have.
    id: collectionName.replace(/[/\\?#]| $/g, (one) => encodeURIComponent(one).replace('%', '$')),
    file,
    settings: JSON.stringify({ options }),
    indexes: indexes.filter((index) => index.name !== '_id_'),
  };
}

/** Of the first of the dumped or described collections that is a time series. */
export function seriesOf(
  ...collections: readonly ({ readonly settings?: string } | undefined)[]
): SeriesFields | undefined {
  return collections.map((one) => JSON.parse(one?.settings ?? '{}').options?.timeseries).find(Boolean);
}

/** `run` resolves to the reason if the server refuses a command. Returns each refusal with its index. */
export async function addIndexes(
  through: { run(command: string): Promise<string | undefined> },
  container: string,
  indexes: readonly JsonObject[],
): Promise<string[]> {
  const createIndexes = container.replace(/\$(\w\w)/g, (_, hex) => decodeURIComponent(`%${hex}`));
  const problems: string[] = [];
  for (const { ns: _, ...index } of indexes) {
    const reason = await through.run(JSON.stringify({ createIndexes, indexes: [index] }));
    if (reason !== undefined) problems.push(`the index ${index.name} was not created: ${reason}`);
  }
  return problems;
}
