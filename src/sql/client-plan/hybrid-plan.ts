/**
 * Plans ORDER BY RANK, which orders rows by one or more full-text and vector scores. A word's weight depends
 * on all texts of the container, and a rank on all rows, so only the client can merge the ranges. The plan
 * has one query for global statistics and one for each score. The client substitutes the statistics into the
 * latter, and fuses each row's ranks (Cormack, Clarke and Büttcher, "Reciprocal Rank Fusion", 2009).
 */
import type { Json, JsonObject } from '../../base/index.ts';
import type { Frame } from '../binder/binder.ts';
import { itemAliases } from '../binder/block.ts';
import {
  type CompiledQuery,
  compileQuery,
  compileTree,
  frameFor,
  windowOf,
} from '../binder/compiled-query.ts';
import { pathOf } from '../binder/document-path.ts';
import type { QuerySpec } from '../query-spec.ts';
import { nameParametersOf } from '../syntax/name-parameters.ts';
import { parseQuery } from '../syntax/parser.ts';
import { printExpression, quote } from '../syntax/printer.ts';
import type { CallNode, Expression } from '../syntax/syntax.ts';
import { type Location, queryError, unsupported } from '../syntax/syntax-error.ts';
import { FAR, FILTER_PLACEHOLDER, fromText, payloadText, rowAlias } from './rewritten-query.ts';

/** The minimum number of rows to fetch for each score, however few the query wants. */
const ROWS_MIN = 120;
/** The number of rows that clients sort by default. A query without TOP or LIMIT fetches this many. */
const ROWS_MAX = 50_000;
const NO_TEXT_SCORE = -1;

const PLACEHOLDER = 'documentdb-formattablehybridsearchquery';

/**
 * The total length of a plan's texts: four queries of the maximum length. Each score's query repeats all
 * scores, and parameters are inlined at every use, so a short query could otherwise exhaust memory.
 */
const TEXTS_LENGTH_MAX = 2_097_152;

/** Adds to the length of a plan's texts. @throws DatabaseError `BadRequest` beyond the limit. */
type CountText = (length: number) => void;

function textCounter({ compiled }: Planned): CountText {
  let total = 0;
  return (length) => {
    total += length;
    if (total <= TEXTS_LENGTH_MAX) return;
    const message = 'The scores of the ORDER BY RANK clause are too many or too long.';
    throw queryError('SC3020', message, { start: 0, end: compiled.text.length });
  };
}

/** A query to be planned, with its parameters. */
interface Planned {
  readonly compiled: CompiledQuery;
  readonly parameters: QuerySpec['parameters'];
  /** A frame for `compiled`. */
  readonly frame: Frame;
  /** The client fills in no placeholder, not even the filter's, unless the plan requires statistics. */
  readonly fillsOnlyWithStatistics?: boolean;
}

/** One score. */
interface Component {
  /** Its text, with placeholders for statistics. */
  readonly text: string;
  readonly isDescending: boolean;
  /** Its ORDER BY term: the text, with a direction if it needs one. */
  readonly order: string;
  /** The text with a fallback that sorts last, so that every row has a score. */
  readonly textOrFar: string;
  /** The statistics that it needs; undefined for vectors. */
  readonly statistics: string | undefined;
}

/** The query that a client sends to each range for one score. */
export type ComponentQuery = JsonObject & {
  readonly orderBy: ('Ascending' | 'Descending')[];
  readonly rewrittenQuery: string;
};

/** The plan in the service's published format. */
export type HybridPlan = {
  readonly globalStatisticsQuery: string;
  readonly componentQueryInfos: ComponentQuery[];
  readonly componentWithoutPayloadQueryInfos: Json[];
  readonly projectionQueryInfo: null;
  readonly componentWeights: number[];
  readonly skip: number;
  /** Null without a limit. */
  readonly take: number | null;
  readonly requiresGlobalStatistics: boolean;
};

/**
 * The part of a client's plan for `ORDER BY RANK`.
 * @throws DatabaseError `BadRequest` if the clause is not a score, or cannot be executed.
 */
export function hybridPlan(planned: Planned): HybridPlan {
  const { compiled, frame } = planned;
  const window = windowOf(compiled, frame);
  refuseUnsupported(compiled);
  const { calls, weights } = rankedScores(planned);
  const countText = textCounter(planned);
  let textCount = 0;
  const components = calls.map((call, place) => {
    const isReversed = (weights[place] ?? 1) < 0;
    return isNamed(call, 'FULLTEXTSCORE')
      ? textComponent(call, textCount++, isReversed, planned, countText)
      : vectorComponent(call, isReversed, planned, countText);
  });
  const statistics = components.flatMap((component) => component.statistics ?? []);
  const wanted = window.skip + window.take;
  const count = Math.min(ROWS_MAX, Math.max(ROWS_MIN, 2 * wanted));
  const filter = statistics.length === 0 && planned.fillsOnlyWithStatistics ? 'true' : FILTER_PLACEHOLDER;
  const queries = components.map((component) => {
    const query = componentQuery(compiled, components, component, { count, filter });
    countText(query.rewrittenQuery.length);
    return query;
  });
  for (const { rewrittenQuery } of queries) checkText(rewrittenQuery, planned.parameters);
  return {
    globalStatisticsQuery:
      `SELECT COUNT(1) AS documentCount, [${statistics.join(', ')}] AS fullTextStatistics` +
      `${fromText(compiled)}`,
    componentQueryInfos: queries,
    componentWithoutPayloadQueryInfos: [],
    projectionQueryInfo: null,
    componentWeights: weights.map(Math.abs),
    skip: window.skip,
    take: window.take === Number.POSITIVE_INFINITY ? null : window.take,
    requiresGlobalStatistics: statistics.length > 0,
  };
}

function refuseUnsupported({ tree, isGathering }: CompiledQuery): void {
  const [source, joined] = tree.from ?? [];
  const isPlain =
    source?.collection.kind === 'path' && source.collection.path.length === 0 && !source.iterates;
  if (!isPlain || joined !== undefined) throw unsupported('ORDER BY RANK over anything but whole items');
  if (tree.isDistinct) throw unsupported('DISTINCT with ORDER BY RANK');
  if (isGathering) throw unsupported('ORDER BY RANK with aggregates or GROUP BY');
}

function isNamed(expression: Expression, name: string): expression is CallNode {
  return expression.kind === 'call' && !expression.isUserDefined && expression.name.toUpperCase() === name;
}

/**
 * The scores that the query ranks by, and their weights if it gives any. A negative weight reverses the order
 * of its score.
 */
function rankedScores(planned: Planned): { calls: CallNode[]; weights: number[] } {
  const { orderBy, orderLocation: location } = planned.compiled.tree;
  const [item, second] = orderBy ?? [];
  if (item === undefined || location === undefined) throw unsupported('ORDER BY RANK by nothing');
  if (second !== undefined)
    throw misuse('ORDER BY RANK takes one function; RRF combines several.', second.location);
  if (item.isExplicit)
    throw misuse(
      'Specifying a sort order (ASC or DESC) in the ORDER BY RANK clause is not allowed.',
      item.location,
    );
  const { expression } = item;
  if (!isNamed(expression, 'RRF')) return { calls: [scoreCall(expression, location)], weights: [] };
  const last = expression.operands[expression.operands.length - 1];
  const weights = last && knownValue(last, planned);
  if (last?.kind === 'array' && weights === undefined) throw wrongWeights(location);
  const scores = Array.isArray(weights) ? expression.operands.slice(0, -1) : expression.operands;
  if (scores.length < 2) throw noScores(location);
  const calls = scores.map((score) => scoreCall(score, location));
  if (!Array.isArray(weights)) return { calls, weights: [] };
  if (weights.length !== calls.length) throw wrongWeights(location);
  return {
    calls,
    weights: weights.map((weight) => {
      if (typeof weight === 'number') return weight;
      throw wrongWeights(location);
    }),
  };
}

function wrongWeights(location: Location) {
  const message =
    'The last parameter of the RRF function is an optional array of weights. When present, it must be a ' +
    'literal array of numbers, one for each of the component scores used for the RRF function. ' +
    'The length of this array must be the same as the number of the component scores.';
  return queryError('SC2229', message, location);
}

function noScores(location: Location) {
  const message =
    'The ORDER BY RANK clause must be followed by a VectorDistance and/or a FullTextScore function call.';
  return queryError('SC2221', message, location);
}

function scoreCall(expression: Expression, location: Location): CallNode {
  if (isNamed(expression, 'FULLTEXTSCORE') || isNamed(expression, 'VECTORDISTANCE')) return expression;
  throw noScores(location);
}

function misuse(message: string, location: Location) {
  return queryError('SC2240', message, location);
}

/** The value of a constant, a parameter, a negated number or an array of those; otherwise undefined. */
function knownValue(expression: Expression, planned: Planned): Json | undefined {
  switch (expression.kind) {
    case 'constant':
      return expression.value;
    case 'parameter':
      return planned.frame.parameters[planned.compiled.parameterNames.indexOf(expression.name)];
    case 'array': {
      const values = expression.elements.map((element) => knownValue(element, planned));
      return values.every((value) => value !== undefined) ? values : undefined;
    }
    case 'unary': {
      const value = knownValue(expression.operand, planned);
      return expression.operator === '-' && typeof value === 'number' ? -value : undefined;
    }
    default:
      return undefined;
  }
}

/**
 * `FullTextScore(path, phrase, …)`, whose phrases may be arrays. `place` is its index among the text scores.
 */
function textComponent(
  call: CallNode,
  place: number,
  isReversed: boolean,
  planned: Planned,
  countText: CountText,
): Component {
  const { compiled } = planned;
  const [property, ...rest] = call.operands;
  const isPath = property !== undefined && (pathOf(property, itemAliases(compiled.tree))?.length ?? 0) > 0;
  if (!isPath) throw misuse('FullTextScore takes a path to a property first.', call.location);
  const path = printExpression(property);
  const texts = rest.flatMap((operand) => {
    const value = knownValue(operand, planned);
    return (Array.isArray(value) ? value : [value]).map((phrase) => {
      if (typeof phrase !== 'string')
        throw misuse('FullTextScore takes one or more texts to be looked for.', call.location);
      // The statistics name the path for each phrase.
      countText(path.length + phrase.length);
      return quote(phrase);
    });
  });
  if (texts.length === 0) throw misuse('FullTextScore takes texts to be looked for.', call.location);
  const text =
    `_FullTextScore(${path}, [${texts.join(', ')}], {${PLACEHOLDER}-totaldocumentcount}, ` +
    `{${PLACEHOLDER}-totalwordcount-${place}}, {${PLACEHOLDER}-hitcountsarray-${place}})`;
  const hits = texts.map((phrase) => `COUNTIF(FullTextContains(${path}, ${phrase}))`);
  return {
    text,
    isDescending: !isReversed,
    order: `${text} ${isReversed ? 'ASC' : 'DESC'}`,
    textOrFar: `(${text} ?? ${isReversed ? FAR : NO_TEXT_SCORE})`,
    statistics: `{"totalWordCount": SUM(_FullTextWordCount(${path})), "hitCounts": [${hits.join(', ')}]}`,
  };
}

function vectorComponent(
  call: CallNode,
  isReversed: boolean,
  { compiled, parameters, frame }: Planned,
  countText: CountText,
): Component {
  const text = printExpression({ ...call, name: '_VectorScore' });
  const aloneText = `SELECT *${fromText(compiled)} ORDER BY ${text}`;
  countText(aloneText.length);
  const alone = compileQuery(aloneText, parameters);
  const isNearestHighest =
    alone.ranking?.isDescending(frameFor(alone, parameters, frame.environment)) ?? true;
  const isDescending = isNearestHighest !== isReversed;
  return {
    text,
    isDescending,
    order: isReversed ? `${text} ${isDescending ? 'DESC' : 'ASC'}` : text,
    textOrFar: `(${text} ?? ${isDescending ? -FAR : FAR})`,
    statistics: undefined,
  };
}

/** The query for one score: each range's top rows by that score, each with all of its scores. */
function componentQuery(
  compiled: CompiledQuery,
  components: readonly Component[],
  { text, textOrFar, isDescending, order }: Component,
  { count, filter }: { readonly count: number; readonly filter: string },
): ComponentQuery {
  const alias = rowAlias(compiled);
  const { payload, definedness } = payloadText(compiled, alias);
  const { where } = compiled.tree;
  const conditions = [where && `(${printExpression(where)})`, definedness, `(${filter})`];
  const scores = components.map(({ textOrFar }) => textOrFar).join(', ');
  // Items without a score are rows too, and the JavaScript client cannot compare undefined with a number.
  return {
    distinctType: 'None',
    top: count,
    offset: null,
    limit: null,
    orderBy: [isDescending ? 'Descending' : 'Ascending'],
    orderByExpressions: [text],
    groupByExpressions: [],
    groupByAliases: [],
    groupByAliasToAggregateType: {},
    aggregates: [],
    rewrittenQuery:
      `SELECT TOP ${count} ${alias}._rid, [{"item": ${textOrFar}}] AS orderByItems, ` +
      `{"payload": ${payload}, "componentScores": [${scores}]} AS payload${fromText(compiled)} ` +
      `WHERE (${conditions.filter((condition) => condition !== undefined).join(' AND ')}) ` +
      `ORDER BY ${order}`,
    hasSelectValue: false,
    dCountInfo: null,
    hasNonStreamingOrderBy: true,
  };
}

/** @throws DatabaseError `BadRequest` if the text cannot be executed once its placeholders are filled in. */
function checkText(text: string, parameters: QuerySpec['parameters']): void {
  const complete = text
    .replaceAll(FILTER_PLACEHOLDER, 'true')
    .replaceAll(/\{documentdb-formattablehybridsearchquery-hitcountsarray-\d+\}/g, '[]')
    .replaceAll(/\{documentdb-formattablehybridsearchquery-[a-z]+(-\d+)?\}/g, '0');
  compileTree(complete, parseQuery(complete, nameParametersOf(complete, parameters)));
}

/** Fills a score's query with the result row of the statistics query, as a client would. */
export function withStatistics(text: string, statistics: Json | undefined): string {
  const { documentCount, fullTextStatistics } = (statistics ?? {}) as {
    documentCount?: number;
    fullTextStatistics?: readonly { totalWordCount: number; hitCounts: readonly number[] }[];
  };
  let complete = text.replaceAll(FILTER_PLACEHOLDER, 'true');
  complete = complete.replaceAll(`{${PLACEHOLDER}-totaldocumentcount}`, String(documentCount ?? 0));
  fullTextStatistics?.forEach(({ totalWordCount, hitCounts }, place) => {
    complete = complete
      .replaceAll(`{${PLACEHOLDER}-totalwordcount-${place}}`, String(totalWordCount))
      .replaceAll(`{${PLACEHOLDER}-hitcountsarray-${place}}`, JSON.stringify(hitCounts));
  });
  return complete;
}
