/**
 * Explains a query to its author: the planner's view of the condition, and the reads that the execution made.
 * This file only reports decisions and measurements; it influences none.
 */

import { compareBytes } from '../../base/index.ts';
import {
  ARRAY_ELEMENT,
  type CompositeIndex,
  compositeIndex,
  DERIVED_NAME,
  decodeIndexValue,
  GEOMETRY_CELLS,
  isExact,
  orderIn,
  type PathSegment,
  TEXT_LENGTH,
  TEXT_REPEATS,
  TEXT_WORDS,
} from '../../index/index.ts';
import {
  type Access,
  type Estimate,
  type ExceptAccess,
  estimateAccess,
  type FilterAccess,
  type IndexCoverage,
  indexedPath,
  type PointsAccess,
  type QuerySource,
  type ScanAccess,
  type ValueRange,
} from '../../scan/index.ts';
import { itemAliases } from '../binder/block.ts';
import { type CompiledQuery, frameFor } from '../binder/compiled-query.ts';
import { type DocumentPath, pathOf } from '../binder/document-path.ts';
import { orderPaths } from '../binder/order-key.ts';
import type { ExecuteOptions } from '../execution/execute-options.ts';
import { azureCondition, indexablePart } from '../planner/azure-access.ts';
import { withComposites } from '../planner/composite-access.ts';
import type { Condition } from '../planner/condition.ts';
import { bindCondition, planAccess } from '../planner/plan.ts';
import type { MemberNode } from '../syntax/syntax.ts';
import { missingComposites } from './composite-advice.ts';
import { withAllIndexes } from './index-benefit.ts';
import type { OperatorTime } from './operator-times.ts';
import type { QueryTrace, Read } from './query-trace.ts';

/** How the planner sees a condition, or a part of it. */
export interface PlanNode {
  /** `all items`, `nothing`, `index`, `intersection` or `union`. */
  readonly operator: string;
  /** For an index: the path as policies write it, such as `/a/[]/b/?`. */
  readonly path?: string;
  /** For an index: the values that are looked up. */
  readonly values?: string;
  /** Whether every item that it finds satisfies the condition, so that none has to be tested. */
  readonly isExact: boolean;
  /** The estimated number of index entries. */
  readonly estimate: Estimate;
  /** For an index: the entries read in that range; absent if there were none. */
  readonly read?: EntriesRead;
  readonly terms?: readonly PlanNode[];
  /** How many terms are not listed. */
  readonly further?: number;
}

/** The totals of the reads in one range of an index. */
export interface EntriesRead {
  /** The number of scans that were started. */
  readonly calls: number;
  readonly entries: number;
  /** The time spent waiting for them, in milliseconds. */
  readonly ms: number;
}

/** The path suffixes of a property's indexes: none for its values, and those of the full-text index. */
const INSIDE: readonly (readonly PathSegment[])[] = [[], [TEXT_WORDS], [TEXT_LENGTH], [TEXT_REPEATS]];

/** The maximum number of terms listed for a union or intersection. */
const TERMS_MAX = 8;

/** The totals of all reads of one kind: of one index, named by its path, or of the items. */
export type ExplainedStep = Pick<Read, 'kind' | 'calls' | 'entries' | 'bytes' | 'ms'> & {
  readonly path?: string;
  /** Set if the result was discarded: there was too much to read, or another access path was better. */
  readonly isDropped?: true;
};

/** How one page of a query was answered. */
export interface Explanation {
  /** Ordered from the page down to the items; empty unless operators were measured. */
  readonly operators: readonly OperatorTime[];
  readonly plan: PlanNode;
  readonly steps: readonly ExplainedStep[];
  /** The paths whose indexes contributed to the result. */
  readonly usedIndexes: readonly string[];
  /** The indexes of aggregated properties, even if loading the items was cheaper. */
  readonly aggregatedIndexes: readonly string[];
  /** The composite indexes that contributed, each as its paths and directions, such as `/a ASC`. */
  readonly usedComposites: readonly (readonly string[])[];
  /** The paths that the query filters or sorts by, and that have no index. */
  readonly missingIndexes: readonly string[];
  /** Composite indexes that would answer several conditions in one scan, in the form of `usedComposites`. */
  readonly missingComposites: readonly (readonly string[])[];
}

/** Explains a finished page. Its `source` must still be open, and the trace holds what it read. */
export function explain(
  compiled: CompiledQuery,
  { parameters, environment, source }: Pick<ExecuteOptions, 'parameters' | 'environment' | 'source'>,
  { reads, operators }: QueryTrace,
): Explanation {
  const frame = frameFor(compiled, parameters, environment);
  const planned = planAccess(compiled, source.indexer, frame);
  const access = withComposites(planned, source.indexer);
  const names = new Map<string, string>();
  for (const segments of pathsOf(compiled)) names.set(idText(indexedPath(segments).id), pathText(segments));
  for (const path of propertiesIn(compiled.tree, itemAliases(compiled.tree))) {
    for (const inside of INSIDE) {
      const segments = [...path, ...inside];
      names.set(idText(indexedPath(segments).id), pathText(segments));
    }
  }
  // Name the paths of an index-only scan too. They never count as missing: a SELECT can read the items.
  for (const path of compiled.columns()?.all ?? []) {
    names.set(idText(indexedPath(path).id), pathText(path));
  }
  const composites = new Map(source.indexer.composites.map((index) => [idText(index.id), specsOf(index)]));
  for (const [id, specs] of composites) names.set(id, specs.join(', '));
  const used = new Set<string>();
  const usedComposites = new Set<readonly string[]>();
  for (const { kind, pathId, entries, isDropped } of reads) {
    // A vector search with no entries means that the index could not serve it.
    if (pathId === undefined || isDropped || (kind === 'vector search' && entries === 0)) continue;
    const specs = composites.get(pathId);
    const path = names.get(pathId);
    if (specs !== undefined) usedComposites.add(specs);
    else if (path !== undefined) used.add(kind === 'vector search' ? propertyPath(path) : policyPath(path));
  }
  return {
    operators: operators?.all ?? [],
    plan: planNode(access, { source, names, reads }),
    steps: stepsOf(reads, names),
    usedIndexes: [...used].sort(),
    aggregatedIndexes: compiled.aggregates.flatMap(({ path }) =>
      path?.length && source.indexer.coverage(path).indexed ? policyPath(pathText(path)) : [],
    ),
    usedComposites: [...usedComposites],
    missingIndexes: unindexedPaths([...pathsOf(compiled)], source.indexer),
    missingComposites: missingComposites(compiled.condition, planned, source.indexer).map(specsOf),
  };
}

/** The parts of an Explanation that need no execution. */
export interface MissingIndexes {
  readonly paths: Explanation['missingIndexes'];
  readonly composites: Explanation['missingComposites'];
  /** The policy's excluded paths, where it is known. */
  readonly excluded?: readonly string[];
}

export function missingIndexesOf(
  compiled: CompiledQuery,
  options: Pick<ExecuteOptions, 'parameters' | 'environment'> & { readonly indexer: IndexCoverage },
): MissingIndexes {
  const { parameters, environment, indexer } = options;
  const planned = planAccess(compiled, indexer, frameFor(compiled, parameters, environment));
  // An index that Azure could not use would not lower the charge.
  const condition = compiled.condition && indexablePart(azureCondition(compiled.condition));
  // An object or array is looked up by its parts.
  const ideal = withAllIndexes(indexer);
  if (condition) bindCondition(condition, ideal.indexer, frameFor(compiled, parameters, environment));
  // A walk along one property's index uses no composite index for its filter.
  const isWalk =
    !compiled.isGathering && compiled.order.length === 1 && compiled.order[0]?.path !== undefined;
  return {
    paths: unindexedPaths([...pathsOf({ ...compiled, condition }), ...ideal.asked], indexer),
    composites: [
      ...missingForOrder(compiled, indexer),
      ...(isWalk ? [] : missingComposites(compiled.condition, planned, indexer)),
    ].map(specsOf),
  };
}

/** An ORDER BY of several properties cannot run without its composite index. */
function missingForOrder({ order: keys }: CompiledQuery, { composites }: IndexCoverage): CompositeIndex[] {
  if (keys.length < 2 || keys.some(({ path }) => !path?.length)) return [];
  const order = orderPaths(keys).map(({ path, key }) => ({ path, isDescending: key.isDescending }));
  if (composites.some((index) => orderIn(index, order) !== undefined)) return [];
  const parts = order.map((term) => ({
    ...term,
    path: term.path.filter((step) => typeof step === 'string'),
  }));
  return parts.every(({ path }, at) => path.length === order[at]?.path.length) ? [compositeIndex(parts)] : [];
}

/** The paths that have no index, as policies write them. */
export function unindexedPaths(paths: readonly (readonly PathSegment[])[], indexer: IndexCoverage): string[] {
  const missing = paths.filter(
    (segments) => !indexer.coverage(segments).indexed && !String(segments[0]).startsWith(DERIVED_NAME),
  );
  return [...new Set(missing.map((segments) => policyPath(pathText(segments))))].sort();
}

function stepsOf(reads: readonly Read[], names: ReadonlyMap<string, string>): ExplainedStep[] {
  return sumSteps(
    reads.map(({ kind, pathId, calls, entries, bytes, ms, isDropped }) => {
      const path = pathId === undefined ? undefined : names.get(pathId);
      const step = { kind, calls, entries, bytes, ms };
      return { ...step, ...(path === undefined ? {} : { path }), ...(isDropped ? { isDropped } : {}) };
    }),
  );
}

/** Sums the steps that have the same kind, path and `isDropped`, in order of first appearance. */
export function sumSteps(steps: readonly ExplainedStep[]): ExplainedStep[] {
  const sums = new Map<string, ExplainedStep>();
  for (const step of steps) {
    const name = `${step.kind}/${step.isDropped === true}/${step.path ?? ''}`;
    const sum = sums.get(name);
    if (sum === undefined) sums.set(name, { ...step });
    else {
      sum.calls += step.calls;
      sum.entries += step.entries;
      sum.bytes += step.bytes;
      sum.ms += step.ms;
    }
  }
  return [...sums.values()];
}

function idText(id: Buffer): string {
  return id.toString('latin1');
}

/** The parts of a composite index, in the format of index metrics. */
function specsOf({ parts }: CompositeIndex): readonly string[] {
  return parts.map(({ path, isDescending }) => {
    return `${pathText(path).slice(0, -2)} ${isDescending ? 'DESC' : 'ASC'}`;
  });
}

/** The inputs for building plan nodes. */
interface PlanFacts {
  readonly source: QuerySource;
  readonly names: ReadonlyMap<string, string>;
  readonly reads: readonly Read[];
}

function planNode(access: Access, facts: PlanFacts): PlanNode {
  const common = { isExact: access.isExact, estimate: estimateAccess(facts.source, access) };
  switch (access.kind) {
    case 'everything':
      return { operator: 'all items', ...common };
    case 'nothing':
      return { operator: 'nothing', ...common };
    case 'scan': {
      const ranges = (access.replaced ?? [access]).map(({ range, isPoint }) => rangeText(range, isPoint));
      return indexNode(access, ranges.join(', '), facts);
    }
    case 'filter':
      if (access.spellings !== undefined) return indexNode(access, 'the spellings of a text', facts);
      return indexNode(access, `${rangeText(access.range, false)}, each looked at`, facts);
    case 'except':
      return indexNode(access, `all but ${rangeText(access.range, false)}`, facts);
    case 'points': {
      const { size: length } = access.values;
      const shown = [...access.values.values()]
        .slice(0, TERMS_MAX)
        .map((value) => rangeText({ from: value, to: value }, true));
      const values = `${shown.join(', ')}${length > TERMS_MAX ? ` and ${length - TERMS_MAX} more` : ''}`;
      return indexNode(access, values, facts);
    }
    default: {
      const terms = access.terms.slice(0, TERMS_MAX).map((term) => planNode(term, facts));
      const further = access.terms.length - terms.length;
      const operator = access.kind === 'and' ? 'intersection' : 'union';
      return { operator, ...common, terms, ...(further === 0 ? {} : { further }) };
    }
  }
}

function indexNode(
  access: ScanAccess | PointsAccess | FilterAccess | ExceptAccess,
  values: string,
  { source, names, reads }: PlanFacts,
): PlanNode {
  const { pathId, range, isExact } = access;
  const path = names.get(idText(pathId)) ?? pathId.toString('hex');
  const read = readWithin(reads, idText(pathId), range);
  const estimate = estimateAccess(source, access);
  return { operator: 'index', path, values, isExact, estimate, ...(read === undefined ? {} : { read }) };
}

/** Sums the reads that lie within a range of an index. A continued page starts in the middle of the range. */
function readWithin(reads: readonly Read[], id: string, { from, to }: ValueRange): EntriesRead | undefined {
  const sum = { calls: 0, entries: 0, ms: 0 };
  for (const { pathId, range, calls, entries, ms } of reads) {
    if (pathId !== id || range === undefined) continue;
    if (compareBytes(range.from, from) < 0 || compareBytes(range.to, to) > 0) continue;
    sum.calls += calls;
    sum.entries += entries;
    sum.ms += ms;
  }
  return sum.calls === 0 ? undefined : sum;
}

/** All item properties that a part of the tree mentions. */
function* propertiesIn(part: unknown, aliases: ReadonlySet<string>): Generator<DocumentPath> {
  if (typeof part !== 'object' || part === null) return;
  const path = isMember(part) ? pathOf(part, aliases) : undefined;
  if (path !== undefined) yield path;
  for (const inner of Object.values(part)) yield* propertiesIn(inner, aliases);
}

function isMember(part: object): part is MemberNode {
  return 'kind' in part && part.kind === 'member';
}

/** The paths that WHERE and ORDER BY use. */
function* pathsOf(compiled: CompiledQuery): Generator<readonly PathSegment[]> {
  if (compiled.condition !== undefined) yield* pathsIn(compiled.condition);
  if (compiled.order.every(({ path }) => path !== undefined && path.length > 0)) {
    for (const { path } of orderPaths(compiled.order)) yield path;
  }
}

function* pathsIn(condition: Condition): Generator<readonly PathSegment[]> {
  switch (condition.kind) {
    case 'and':
    case 'or':
      for (const term of condition.terms) yield* pathsIn(term);
      return;
    case 'opaque':
      if (condition.narrowed !== undefined) yield* pathsIn(condition.narrowed);
      return;
    case 'fixed':
      return;
    default:
      yield condition.path.segments;
  }
}

/** A name of letters in any script, digits and underscores. Any other name is quoted. */
const PLAIN_NAME = /^[\p{L}_][\p{L}\p{N}_]*$/u;

/** A path as indexing policies write it. */
function pathText(segments: readonly PathSegment[]): string {
  const parts = segments.map((segment) => {
    if (segment === ARRAY_ELEMENT) return '[]';
    if (segment === TEXT_WORDS) return '(words)';
    if (segment === TEXT_LENGTH) return '(length)';
    if (segment === TEXT_REPEATS) return '(repeats)';
    if (segment === GEOMETRY_CELLS) return '(cells)';
    if (typeof segment === 'symbol') return '(sort keys)';
    if (segment.startsWith(DERIVED_NAME)) return `(${segment.slice(DERIVED_NAME.length)})`;
    return PLAIN_NAME.test(segment) ? segment : `"${segment.replaceAll(/["\\]/g, '\\$&')}"`;
  });
  return `/${[...parts, '?'].join('/')}`;
}

/**
 * Strips the internal suffix of a spatial or full-text path. A real property of that name would be quoted.
 */
function policyPath(path: string): string {
  return path.replace(/\/\(cells\)\/\?$/, '/*').replace(/\/\((words|length|repeats)\)\/\?$/, '');
}

/** A path as vector index policies write it. */
function propertyPath(path: string): string {
  return path.slice(0, -'/?'.length);
}

/** Describes a range, with each bound decoded if it is a value. */
function rangeText({ from, to }: { readonly from: Buffer; readonly to: Buffer }, isPoint: boolean): string {
  if (isPoint) return valueText(from);
  return `${valueText(from)} … ${valueText(to)}`;
}

const TYPE_NAMES: ReadonlyMap<number, string> = new Map([
  [0x10, 'undefined'],
  [0x20, 'null'],
  [0x30, 'booleans'],
  [0x40, 'numbers'],
  [0x50, 'strings'],
  [0x60, 'arrays'],
  [0x70, 'objects'],
]);
const NUMBER_LENGTH = 9;
const STRING_TAG = 0x50;

function valueText(bound: Buffer): string {
  const tag = bound[0] ?? 0;
  if (bound.length === 1) return TYPE_NAMES.get(tag) ?? TYPE_NAMES.get(tag & 0xf0) ?? 'the end';
  const isString = tag === STRING_TAG;
  // A bound need not be a value: it may lie just after one, be a string prefix, or be unreadable.
  const isWhole = isString ? bound.at(-1) === 0 && isExact(bound) : bound.length === NUMBER_LENGTH;
  if (isWhole) return JSON.stringify(decodeIndexValue(bound) ?? null);
  return isString
    ? `strings like ${JSON.stringify(bound.toString('utf8', 1))}`
    : `0x${bound.toString('hex')}`;
}
