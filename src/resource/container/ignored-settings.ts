/** Refuses the settings of a container that would mislead, because Orrery does not honour them. */
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { refuse } from '../body-shape.ts';
import { languageOfTag } from './full-text-language.ts';
import { ANALYSIS_FIELDS } from './text-analysis.ts';

type Fields = Readonly<Record<string, (value: Json) => boolean>>;

/** The policies' own checks test the values of these fields. */
const checked = (...names: string[]): Fields => Object.fromEntries(names.map((name) => [name, () => true]));

const TEXT_POLICY: Fields = {
  ...checked('defaultLanguage', 'defaultSpec', 'fullTextPaths'),
  package: (value) => value === 'legacy' || value === 'standard',
};
const VECTOR_INDEX: Fields = {
  ...checked('path', 'type', 'quantizationByteSize', 'indexingSearchListSize', 'vectorIndexShardKey'),
  quantizerType: (value) => value === 'product' || value === 'spherical',
};

/** A replace may keep the settings that the `stored` container has. @throws DatabaseError `BadRequest` */
export function refuseIgnoredSettings(body: JsonObject, stored: JsonObject = {}): void {
  const kept = ignoredSearchFields(stored);
  const added = ignoredSearchFields(body).filter((path) => !kept.includes(path));
  if (added.length > 0) throw refuse(`Orrery does not support the value of ${added.join(', ')}.`);
  if (archivesExpired(body) && !archivesExpired(stored))
    throw refuse(
      "Orrery has no analytical store, so nothing would keep the items that 'defaultTtl' deletes. " +
        "Remove 'analyticalStorageTtl', or give 'defaultTtl' the time for which the items are needed.",
    );
}

/** Whether Azure's analytical store would keep items after they have expired. */
function archivesExpired({ defaultTtl, analyticalStorageTtl: kept }: JsonObject): boolean {
  return Number(defaultTtl) > 0 && (kept === -1 || Number(kept) > Number(defaultTtl));
}

/** Each as the path of its field. */
function ignoredSearchFields(body: JsonObject): string[] {
  const places: readonly [path: string, fields: Fields][] = [
    ['fullTextPolicy', TEXT_POLICY],
    ['fullTextPolicy.defaultSpec', { ...ANALYSIS_FIELDS, language: (tag) => !!languageOfTag(String(tag)) }],
    ['fullTextPolicy.fullTextPaths', { ...ANALYSIS_FIELDS, ...checked('path', 'language') }],
    ['vectorEmbeddingPolicy', checked('vectorEmbeddings')],
    ['vectorEmbeddingPolicy.vectorEmbeddings', checked('path', 'dataType', 'dimensions', 'distanceFunction')],
    ['indexingPolicy.vectorIndexes', VECTOR_INDEX],
    ['indexingPolicy.fullTextIndexes', checked('path')],
  ];
  const ignored = places.flatMap(([path, fields]) =>
    objectsBelow(body, path.split('.'))
      .flatMap((object) => Object.entries(object))
      .filter(([name, value]) => value !== null && !(Object.hasOwn(fields, name) && fields[name]?.(value)))
      .map(([name]) => `${path}.${name}`),
  );
  return [...new Set(ignored)];
}

function objectsBelow(value: Json | undefined, [name, ...rest]: readonly string[]): JsonObject[] {
  const objects = (Array.isArray(value) ? value : [value]).filter((one) => isJsonObject(one));
  return name === undefined ? objects : objects.flatMap((one) => objectsBelow(one[name], rest));
}
