import { DatabaseError } from '../../errors/index.ts';
import { isAggregating } from '../binder/block.ts';
import { isScore } from '../binder/ranking.ts';
import { isAggregateName } from '../eval/aggregates.ts';
import { type Expression, expressionsOf, partsOf, type Query } from '../syntax/syntax.ts';

/** A capability that a client needs to merge a query's results from several ranges. */
type ClientFeature =
  | 'Aggregate'
  | 'CountIf'
  | 'DCount'
  | 'Distinct'
  | 'GroupBy'
  | 'HybridSearch'
  | 'ListAndSetAggregate'
  | 'MultipleAggregates'
  | 'MultipleOrderBy'
  | 'NonStreamingOrderBy'
  | 'NonValueAggregate'
  | 'OffsetAndLimit'
  | 'OrderBy'
  | 'Top'
  | 'WeightedRankFusion';

/** Parses the comma-separated feature names of a request header. */
export function parseFeatures(header: string): ReadonlySet<string> {
  return new Set(header.split(',').map((name) => name.trim()));
}

/** @throws DatabaseError `BadRequest` if the client lacks a feature that the query needs. */
export function checkFeatures(query: Query, features: ReadonlySet<string>, isCountedDistinct: boolean): void {
  const needed: ClientFeature[] = isCountedDistinct ? ['DCount'] : featuresOf(query);
  const missing = needed.filter((feature) => !features.has(feature));
  if (missing.length === 0) return;
  const phrase = missing.includes('NonValueAggregate')
    ? "Cross partition query only supports 'VALUE <AggregateFunc>' for aggregates."
    : 'Query contains 1 or more unsupported features. Upgrade your SDK to a version that does support the ' +
      `requested features: ${missing.join(', ')}.`;
  const message =
    'The query needs features that the client does not have: ' +
    `${missing.join(', ')}. Use a newer client, or confine the query to one partition key.`;
  throw new DatabaseError('BadRequest', `${phrase} ${message}`);
}

function featuresOf(query: Query): ClientFeature[] {
  const { selection, groupBy, orderBy, isDistinct, top, offset } = query;
  const needed: ClientFeature[] = [];
  if (isDistinct) needed.push('Distinct');
  if (groupBy !== undefined) needed.push('GroupBy');
  if (top !== undefined) needed.push('Top');
  if (offset !== undefined) needed.push('OffsetAndLimit');
  if (isAggregating(query)) {
    const names = new Set<string>();
    const count = expressionsOf(query).reduce(
      (sum, expression) => sum + collectAggregates(expression, names),
      0,
    );
    needed.push(selection.kind === 'value' ? 'Aggregate' : 'NonValueAggregate');
    if (count > 1) needed.push('MultipleAggregates');
    if (names.has('COUNTIF')) needed.push('CountIf');
    if (names.has('MAKELIST') || names.has('MAKESET')) needed.push('ListAndSetAggregate');
  } else if (query.isRanked) {
    needed.push('HybridSearch');
    if (orderBy?.some(({ expression }) => hasWeights(expression)) === true) needed.push('WeightedRankFusion');
  } else if (orderBy?.some(({ expression }) => isScore(expression)) === true) {
    needed.push('NonStreamingOrderBy');
  } else if (orderBy !== undefined) {
    needed.push(orderBy.length > 1 ? 'MultipleOrderBy' : 'OrderBy');
  }
  return needed;
}

/** Whether this is an RRF call whose last operand is not a score, and so must be the list of weights. */
function hasWeights(expression: Expression): boolean {
  const last = expression.kind === 'call' ? expression.operands[expression.operands.length - 1] : undefined;
  return expression.kind === 'call' && expression.name.toUpperCase() === 'RRF' && last?.kind !== 'call';
}

/** Adds the names of the aggregates called; returns how many calls there are. */
function collectAggregates(expression: Expression, names: Set<string>): number {
  let count = 0;
  if (expression.kind === 'call' && !expression.isUserDefined && isAggregateName(expression.name)) {
    names.add(expression.name.toUpperCase());
    count++;
  }
  for (const part of partsOf(expression)) count += collectAggregates(part, names);
  return count;
}
