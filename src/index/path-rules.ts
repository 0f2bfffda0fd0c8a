import { assert } from '../base/index.ts';
import type { FullTextLanguage, IndexingPolicy, TextAnalysis } from '../resource/index.ts';
import { ARRAY_ELEMENT, type PathStep } from './path-id.ts';
import type { StopList } from './text/stop-words.ts';

/**
 * The rules of an indexing policy for one path, as a node in a tree of segments. The more specific rule wins:
 * `/a/?` over `/a/*`, and a longer path over a shorter one.
 */
export interface PathRules {
  /** `/a/?`: the value at the path itself. */
  value: boolean | undefined;
  /** `/a/*`: the value at the path and all below it. */
  subtree: boolean | undefined;
  /** Whether the policy itself includes `/a/?`. */
  isExplicit: boolean;
  /** The language of the text at the path, if it has a full-text index. */
  language: FullTextLanguage | undefined;
  /** The stop words that the full-text index omits. */
  stopList: StopList | undefined;
  analysis: TextAnalysis | undefined;
  /** Whether the text's length and word frequencies are indexed too. */
  keepsCounts: boolean;
  /** Whether the parts of its words between typographic apostrophes are indexed too. */
  keepsParts: boolean;
  /** For a spatial index at the path: the bounds of its plane, or 'Earth'. */
  geometry: GeometryRule[1] | undefined;
  /** Whether geometries are validated on write, so that an invalid one gets no cells. */
  checksGeometry: boolean;
  readonly children: Map<string, PathRules>;
  element: PathRules | undefined;
}

/** These are the same for all items or unique to each, and are never searched by range. */
const NEVER_INDEXED = ['_rid', '_self', '_attachments'];
/** Indexed unless the policy excludes them by name. */
const SELDOM_NAMED = ['id', '_ts'];

/**
 * A property with a full-text index. The optional flags are absent in the rules of earlier versions, which
 * stored no lengths or counts, and had fewer English stop words.
 */
export type TextRule = readonly [
  path: readonly string[],
  language: FullTextLanguage,
  counts?: 'with counts',
  stopWords?: 'SMART' | TextAnalysis,
  parts?: 'with parts',
];

/**
 * A property with a spatial index: on the Earth, or in a plane with these bounds. Earlier versions lack the
 * flag. They gave no cells to a geometry whose rings cross, which is slow to detect.
 */
export type GeometryRule = readonly [
  path: readonly string[],
  bounds: readonly [number, number, number, number] | 'Earth',
  checks?: 'without checks',
];

/** The policy's rules from the item's root down; undefined when nothing is indexed. */
export function compileRules(
  policy: IndexingPolicy,
  texts: readonly TextRule[],
  geometries: readonly GeometryRule[],
): PathRules | undefined {
  if (policy.indexingMode === 'none') return undefined;
  const root = noRules();
  for (const { path } of policy.includedPaths) apply(root, path, true);
  for (const { path } of policy.excludedPaths) apply(root, path, false);
  for (const name of SELDOM_NAMED) childRules(root, name).value ??= true;
  for (const name of NEVER_INDEXED) root.children.set(name, { ...noRules(), value: false, subtree: false });
  for (const [path, language, counts, stopWords, parts] of texts) {
    let rules = root;
    for (const name of path) rules = childRules(rules, name);
    rules.language = language;
    rules.stopList = language === 'en' && stopWords === undefined ? 'en before SMART' : language;
    rules.analysis = typeof stopWords === 'object' ? stopWords : undefined;
    rules.keepsCounts = counts !== undefined;
    rules.keepsParts = parts !== undefined;
  }
  for (const [path, bounds, checks] of geometries) {
    let rules = root;
    for (const name of path) rules = childRules(rules, name);
    rules.geometry = bounds;
    rules.checksGeometry = checks === undefined;
  }
  return root;
}

function noRules(): PathRules {
  return {
    value: undefined,
    subtree: undefined,
    isExplicit: false,
    language: undefined,
    stopList: undefined,
    analysis: undefined,
    keepsCounts: false,
    keepsParts: false,
    geometry: undefined,
    checksGeometry: false,
    children: new Map(),
    element: undefined,
  };
}

function apply(root: PathRules, path: string, isIncluded: boolean): void {
  const { segments, isSubtree } = parseIndexPath(path);
  let rules = root;
  for (const segment of segments) rules = childRules(rules, segment);
  if (isSubtree) {
    rules.subtree = isIncluded;
  } else {
    rules.value = isIncluded;
    rules.isExplicit = isIncluded && !segments.includes(ARRAY_ELEMENT);
  }
}

function childRules(rules: PathRules, segment: PathStep): PathRules {
  if (segment === ARRAY_ELEMENT) {
    rules.element ??= noRules();
    return rules.element;
  }
  let child = rules.children.get(segment);
  if (child === undefined) {
    child = noRules();
    rules.children.set(segment, child);
  }
  return child;
}

/** Reads a path of a (validated) policy, such as `/a/"b c"/[]/?`; `/` alone means `/*`. */
export function parseIndexPath(path: string): { segments: PathStep[]; isSubtree: boolean } {
  if (path === '/') return { segments: [], isSubtree: true };
  const ending = path.slice(-2);
  assert(ending === '/?' || ending === '/*', 'a policy path ends with /? or /*');
  const segments: PathStep[] = [];
  for (const [, quoted, plain = ''] of path.slice(0, -2).matchAll(/\/(?:"((?:[^"\\]|\\.)*)"|([^/]*))/gs)) {
    if (quoted !== undefined) segments.push(quoted.replace(/\\(.)/gs, '$1'));
    else segments.push(plain === '[]' ? ARRAY_ELEMENT : plain);
  }
  return { segments, isSubtree: ending === '/*' };
}
