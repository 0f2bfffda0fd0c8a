/**
 * Compiles a container's indexing policy to an `Indexer`, which gives the *index terms* of an item: one for
 * each indexed value, made of the path's 8-byte id and the encoded value.
 *
 * To remove an item from the index, its terms must be computed under the rules that added it, even after the
 * policy has changed. So the rules have a canonical text, from which `compileIndexRules` rebuilds the
 * indexer.
 */
import { isJsonObject, type Steps } from '../base/index.ts';
import {
  type IndexingPolicy,
  type SearchPolicies,
  type SortedIndexDefinition,
  splitPath,
} from '../resource/index.ts';
import { type CompositeIndex, type CompositePart, compileComposites, compositeIndex } from './composite.ts';
import type { PathSegment } from './path-id.ts';
import { PathIndexer } from './path-indexer.ts';
import { compileRules, type GeometryRule, parseIndexPath, type TextRule } from './path-rules.ts';
import type { Coverage } from './path-tree.ts';
import { type SortedIndex, sortedIndex } from './sorted/sorted-index.ts';
import { TermList } from './term-list.ts';
import { parseVectorRule, type VectorRule, vectorRule } from './vector/vector-rule.ts';

/** From this size on, an item's terms take long enough to be computed in steps. */
export const STEPPED_BYTES_MIN = 32 << 10;

export interface Indexer {
  /** The canonical text of the rules. Indexers with the same text give every item the same terms. */
  readonly rules: string;
  /**
   * The item's distinct terms: a path id, then an encoded value. An object or array has a term of its own
   * besides those of its contents, and full-text words have a path of their own. The result depends only on
   * the policy and on `text`, a JSON object. The list is valid until the next call on any indexer.
   */
  termsOf(text: Buffer): TermList;
  /** `termsOf` for just these two versions of an item. It may leave out terms that both of them have. */
  touchedTerms(old: Buffer, now: Buffer): (text: Buffer) => TermList;
  /** The same terms in steps, perhaps in another order. The caller may keep these lists. */
  termSteps(text: Buffer): Steps<TermList>;
  touchedTermSteps(old: Buffer, now: Buffer): (text: Buffer) => Steps<TermList>;
  coverage(segments: readonly PathSegment[]): Coverage;
  /** The policy's vector indexes. They have codes in place of terms. */
  readonly vectors: readonly VectorRule[];
  /** The policy's composite indexes. */
  readonly composites: readonly CompositeIndex[];
  /** The indexes of the container's model. `coverage` knows each as its name, then `SORT_KEYS`. */
  readonly sorted: readonly SortedIndex[];
}

/**
 * `search` holds the container's vector and full-text policies. The policy's `automatic` flag is not read
 * here: callers do not pass items that should stay out of the index.
 */
export function compileIndexingPolicy(
  policy: IndexingPolicy,
  search: Partial<SearchPolicies> = {},
  sorted: readonly SortedIndexDefinition[] = [],
): Indexer {
  return compileIndexer(policy, {
    texts: textRules(policy, search, sorted.length > 0),
    geometries: geometryRules(policy),
    composites: compileComposites(policy),
    sorted: [...new Map(sorted.map(sortedIndex).map((index) => [index.name, index])).values()],
    vectors: (search.embeddings ?? []).filter(({ indexType }) => indexType !== undefined).map(vectorRule),
  });
}

function compileIndexer(policy: IndexingPolicy, special: SpecialRules): Indexer {
  const rules = compileRules(policy, special.texts, special.geometries);
  if (rules === undefined) return NO_INDEX;
  return new PathIndexer({ ...special, rules, text: rulesText(policy, special) });
}

/** The rules of the indexes that derive their own terms from a value. */
interface SpecialRules {
  readonly texts: readonly TextRule[];
  readonly geometries: readonly GeometryRule[];
  readonly sorted: readonly SortedIndex[];
  readonly composites: readonly CompositeIndex[];
  readonly vectors: readonly VectorRule[];
}

/** The spatial indexes of a policy. Paths inside arrays are dropped, since no condition could use them. */
function geometryRules({ spatialIndexes = [] }: IndexingPolicy): GeometryRule[] {
  const rules = spatialIndexes.flatMap(({ path, boundingBox }) => {
    const { segments } = parseIndexPath(String(path));
    const names = segments.filter((segment) => typeof segment === 'string');
    if (names.length === 0 || names.length < segments.length) return [];
    const box = isJsonObject(boundingBox) ? boundingBox : undefined;
    const bounds = [box?.xmin, box?.ymin, box?.xmax, box?.ymax].map(Number);
    const space = box === undefined ? 'Earth' : (bounds as [number, number, number, number]);
    return [[names, space, 'without checks'] as const];
  });
  // Keep only the last rule for each path, because the canonical text does not preserve their order.
  return [...new Map(rules.map((rule) => [JSON.stringify(rule[0]), rule])).values()];
}

/**
 * The full-text indexes of a policy, in the languages of their properties. `keepsParts` is for MongoDB's
 * collections, the only containers with sorted indexes.
 */
function textRules(
  { fullTextIndexes = [] }: IndexingPolicy,
  { textPaths = [], defaultLanguage = 'en' }: Partial<SearchPolicies>,
  keepsParts: boolean,
): TextRule[] {
  const policies = new Map(textPaths.map((one) => [JSON.stringify(one.path), one]));
  const paths = fullTextIndexes.map((index) => splitPath(String(index.path)));
  return paths.map((path) => {
    const { language = defaultLanguage, analysis } = policies.get(JSON.stringify(path)) ?? {};
    if (analysis !== undefined) return [path, language, 'with counts', analysis];
    if (language !== 'en') return [path, language, 'with counts'];
    const rule = [path, language, 'with counts', 'SMART'] as const;
    return keepsParts ? [...rule, 'with parts'] : rule;
  });
}

const NO_RULES = 'none';

/** The canonical text of the parts of a policy that determine terms. */
function rulesText(
  { includedPaths, excludedPaths }: IndexingPolicy,
  { texts, geometries, composites, sorted, vectors }: SpecialRules,
): string {
  const pathsOf = (paths: readonly { readonly path: string }[]) =>
    [...new Set(paths.map(({ path }) => (path === '/' ? '/*' : path)))].sort();
  const lines = (rules: readonly unknown[]) => rules.map((rule) => JSON.stringify(rule)).sort();
  const special = [texts, geometries, composites.map(({ parts }) => parts)].map(lines);
  for (const rules of [sorted, vectors]) special.push(rules.map(({ text }) => text).sort());
  while (special.at(-1)?.length === 0) special.pop();
  return JSON.stringify([pathsOf(includedPaths), pathsOf(excludedPaths), ...special]);
}

/** Rebuilds an indexer from its `rules`. It gives the same terms, but knows nothing else of the policy. */
export function compileIndexRules(rules: string): Indexer {
  if (rules === NO_RULES) return NO_INDEX;
  const [included, excluded, words = [], places = [], orders = [], keyed = [], embeddings = []] = JSON.parse(
    rules,
  ) as [string[], string[], ...string[][]];
  const policy: IndexingPolicy = {
    indexingMode: 'consistent',
    automatic: true,
    includedPaths: included.map((path) => ({ path })),
    excludedPaths: excluded.map((path) => ({ path })),
  };
  const texts = words.map((word) => JSON.parse(word) as TextRule);
  const geometries = places.map((place) => JSON.parse(place) as GeometryRule);
  const composites = orders.map((order) => compositeIndex(JSON.parse(order) as CompositePart[]));
  const [sorted, vectors] = [keyed.map(sortedIndex), embeddings.map(parseVectorRule)];
  return compileIndexer(policy, { texts, geometries, composites, sorted, vectors });
}

const NO_TERMS = new TermList();

function* noTermSteps(): Steps<TermList> {
  yield;
  return NO_TERMS;
}

const NO_INDEX: Indexer = {
  rules: NO_RULES,
  termsOf: () => NO_TERMS,
  touchedTerms: () => () => NO_TERMS,
  termSteps: noTermSteps,
  touchedTermSteps: () => noTermSteps,
  coverage: () => ({ indexed: false, explicit: false }),
  vectors: [],
  composites: [],
  sorted: [],
};
