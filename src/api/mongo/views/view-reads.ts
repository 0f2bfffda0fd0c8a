/** Read commands on a view run as an aggregation of its source. */
import { type Doc, doc, MongoError } from '../bson/index.ts';
import type { Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { compileProjection } from '../projection/index.ts';
import { planAggregation } from '../query/aggregation.ts';
import { projected } from '../query/ordering.ts';
import type { Aggregation } from '../query/pipeline-plan.ts';
import { isSameCollation, type ResolvedView, resolveView } from './resolve-view.ts';

/** The view that the command names, if it names one. The command then has the view's collation. */
export function viewOf(operation: Operation): ResolvedView | undefined {
  const view = resolveView(operation.services.catalog, operation.namespace);
  if (view === undefined) return undefined;
  const given = operation.document('collation');
  if (given?.size && !isSameCollation(given, view.collation))
    throw new MongoError('OptionNotSupportedOnView', "Cannot override a view's default collation");
  // A view does not inherit the collation of its source.
  operation.body.set('collation', view.collation ?? doc({ locale: 'simple' }));
  return view;
}

/** Plans an `aggregate`, `find`, `count` or `distinct`. The projection of a `find` is left out. */
export function planOnView(operation: Operation, view: ResolvedView): Aggregation {
  return planAggregation(operation, view.source, [...view.stages, ...stagesOf(operation)]);
}

function stagesOf(operation: Operation): Doc[] {
  if (operation.name === 'aggregate') return operation.documents('pipeline') ?? operation.missing('pipeline');
  const sort = operation.document('sort');
  const isNatural = sort?.size === 1 && sort.has('$natural');
  if (isNatural) operation.body.set('hint', sort);
  const stages = doc({
    $match: operation.document(operation.name === 'find' ? 'filter' : 'query'),
    $sort: sort?.size && !isNatural ? sort : undefined,
    $skip: operation.count('skip') || undefined,
    $limit: operation.count('limit') || undefined,
    $count: operation.name === 'count' ? 'n' : undefined,
  });
  return [...stages].map((stage) => new Map([stage]));
}

export function findInView(operation: Operation, view: ResolvedView): Batches {
  if (operation.flag('tailable'))
    throw new MongoError('InvalidPipelineOperator', 'Tailable cursors are not supported on a view');
  const { query, results } = planOnView(operation, view);
  const projection = operation.document('projection');
  if (!projection?.size) return results;
  if ([...projection.keys()].some((path) => path.endsWith('.$')))
    throw new MongoError(16410, 'A positional projection is not supported on a view');
  return projected(results, operation, compileProjection(projection, query.options.context));
}

export async function countInView(operation: Operation, view: ResolvedView): Promise<number> {
  let count = 0;
  for await (const batch of planOnView(operation, view).results) count += Number(batch[0]?.get('n') ?? 0);
  return count;
}
