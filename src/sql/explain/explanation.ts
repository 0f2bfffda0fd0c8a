/**
 * What a query did, for people: the steps by which it read, under the way the planner saw its condition.
 * Nothing here decides anything; it tells what was decided, and measured while it was done.
 */
import { compareBytes } from '../../base/index.ts';
import {
  ARRAY_ELEMENT,
  type CompositeIndex,
  decodeIndexValue,
  GEOMETRY_CELLS,
  isExact,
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
import { withComposites } from '../planner/composite-access.ts';
import type { Condition } from '../planner/condition.ts';
import { planAccess } from '../planner/plan.ts';
import type { MemberNode } from '../syntax/syntax.ts';
import { missingComposites } from './composite-advice.ts';
import type { OperatorTime } from './operator-times.ts';
import type { QueryTrace, Read } from './query-trace.ts';

/** How the planner sees a condition, or a part of it. */
export interface PlanNode {
  /** `all items`, `nothing`, `index`, `intersection` or `union`. */
  readonly operator: string;
  /** Of an index: the path as policies write it, such as `/a/[]/b/?`. */
  readonly path?: string;
  /** Of an index: the values that are looked for. */
  readonly values?: string;
  /** Whether what it finds satisfies the condition, so that the items need not be looked at for it. */
  readonly isExact: boolean;
  /** What indexes know beforehand of the number of their entries. */
  readonly estimate: Estimate;
  /** Of an index: what was read between those values; absent when that was nothing. */
  readonly read?: EntriesRead;
  readonly terms?: readonly PlanNode[];
  /** How many terms are not listed. */
  readonly further?: number;
}

/** What was read of a part of an index. */
export interface EntriesRead {
  /** How often it was begun. */
  readonly calls: number;
  readonly entries: number;
  /** Time waited for it, in milliseconds. */
  readonly ms: number;
}

/** What indexes may keep of a property: its values, or the words of its text. */
const INSIDE: readonly (readonly PathSegment[])[] = [[], [TEXT_WORDS], [TEXT_LENGTH], [TEXT_REPEATS]];

/** Terms of a union or intersection that are listed. */
const TERMS_MAX = 8;

/** All that was read in one way: of one index, by its path; or of the items. */
export type ExplainedStep = Pick<Read, 'kind' | 'calls' | 'entries' | 'bytes' | 'ms'> & {
  readonly path?: string;
  /** Nothing came of it: there was too much to read, or another way was better. */
  readonly isDropped?: true;
};

/** How one page of a query was answered. */
export interface Explanation {
  /** From the page down to the items; empty unless they were measured. */
  readonly operators: readonly OperatorTime[];
  readonly plan: PlanNode;
  readonly steps: readonly ExplainedStep[];
  /** Paths whose indexes told something of which the rows were made. */
  readonly usedIndexes: readonly string[];
  /** Composite indexes that did, each by its paths with their directions, such as `/a ASC`. */
  readonly usedComposites: readonly (readonly string[])[];
  /** Paths that the query asks for and no index knows. */
  readonly missingIndexes: readonly string[];
  /** Composite indexes that would answer several conditions of the query in one look, in the same way. */
  readonly missingComposites: readonly (readonly string[])[];
}

/** `source`: what the query was read from, still open; `trace`: what was done there. */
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
  // Of these an index spares reading items; without one they are read, which is what a SELECT does anyway.
  for (const path of compiled.columns()?.all ?? []) {
    names.set(idText(indexedPath(path).id), pathText(path));
  }
  const composites = new Map(source.indexer.composites.map((index) => [idText(index.id), specsOf(index)]));
  for (const [id, specs] of composites) names.set(id, specs.join(', '));
  const used = new Set<string>();
  const usedComposites = new Set<readonly string[]>();
  for (const { kind, pathId, entries, isDropped } of reads) {
    // A search of an index that could not tell anything has no entries.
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
    usedComposites: [...usedComposites],
    missingIndexes: unindexedPaths([...pathsOf(compiled)], source.indexer),
    missingComposites: missingComposites(compiled.condition, planned, source.indexer).map(specsOf),
  };
}

/** The parts of an Explanation that need no execution. */
export interface MissingIndexes {
  readonly paths: Explanation['missingIndexes'];
  readonly composites: Explanation['missingComposites'];
}

export function missingIndexesOf(
  compiled: CompiledQuery,
  options: Pick<ExecuteOptions, 'parameters' | 'environment'> & { readonly indexer: IndexCoverage },
): MissingIndexes {
  const { parameters, environment, indexer } = options;
  const planned = planAccess(compiled, indexer, frameFor(compiled, parameters, environment));
  return {
    paths: unindexedPaths([...pathsOf(compiled)], indexer),
    composites: missingComposites(compiled.condition, planned, indexer).map(specsOf),
  };
}

/** Those of the paths that have no index, as policies write them. */
export function unindexedPaths(paths: readonly (readonly PathSegment[])[], indexer: IndexCoverage): string[] {
  const missing = paths.filter((segments) => !indexer.coverage(segments).indexed);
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

/** Steps of one kind as one, in the order of the first of each. */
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

/** As metrics name the parts of a composite index. */
function specsOf({ parts }: CompositeIndex): readonly string[] {
  return parts.map(({ path, isDescending }) => {
    return `${pathText(path).slice(0, -2)} ${isDescending ? 'DESC' : 'ASC'}`;
  });
}

/** What plan nodes are told from. */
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
    case 'scan':
      return indexNode(access, rangeText(access.range, access.isPoint), facts);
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

/** What was read of a part of an index; a page that goes on begins in the middle of it. */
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

/** All properties of the item that a part of a query speaks of. */
function* propertiesIn(part: unknown, aliases: ReadonlySet<string>): Generator<DocumentPath> {
  if (typeof part !== 'object' || part === null) return;
  const path = isMember(part) ? pathOf(part, aliases) : undefined;
  if (path !== undefined) yield path;
  for (const inner of Object.values(part)) yield* propertiesIn(inner, aliases);
}

function isMember(part: object): part is MemberNode {
  return 'kind' in part && part.kind === 'member';
}

/** Paths that the condition and the order speak of. */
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

/** Of letters in any script: others stand in quotes. */
const PLAIN_NAME = /^[\p{L}_][\p{L}\p{N}_]*$/u;

/** As policies write it. */
function pathText(segments: readonly PathSegment[]): string {
  const parts = segments.map((segment) => {
    if (segment === ARRAY_ELEMENT) return '[]';
    if (segment === TEXT_WORDS) return '(words)';
    if (segment === TEXT_LENGTH) return '(length)';
    if (segment === TEXT_REPEATS) return '(repeats)';
    if (segment === GEOMETRY_CELLS) return '(cells)';
    if (typeof segment === 'symbol') return '(sort keys)';
    return PLAIN_NAME.test(segment) ? segment : `"${segment.replaceAll(/["\\]/g, '\\$&')}"`;
  });
  return `/${[...parts, '?'].join('/')}`;
}

/** As policies write spatial and full-text indexes; a property of such a name would stand in quotes. */
function policyPath(path: string): string {
  return path.replace(/\/\(cells\)\/\?$/, '/*').replace(/\/\((words|length|repeats)\)\/\?$/, '');
}

/** As policies write vector indexes. */
function propertyPath(path: string): string {
  return path.slice(0, -'/?'.length);
}

/** Bounds that are values are shown as such. */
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
  // A bound may stand behind a value, in the middle of a string, or say nothing that people could read.
  const isWhole = isString ? bound.at(-1) === 0 && isExact(bound) : bound.length === NUMBER_LENGTH;
  if (isWhole) return JSON.stringify(decodeIndexValue(bound) ?? null);
  return isString
    ? `strings like ${JSON.stringify(bound.toString('utf8', 1))}`
    : `0x${bound.toString('hex')}`;
}
