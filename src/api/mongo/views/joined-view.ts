import { type Doc, doc, MongoError } from '../bson/index.ts';
import type { Context } from '../expression/index.ts';
import { Fields } from '../fields.ts';
import type { Operation } from '../operation.ts';
import {
  type Batches,
  conditionsOf,
  type PipelineContext,
  runPipeline,
  withEarlyMatch,
} from '../pipeline/index.ts';
import { Query } from '../query/query.ts';
import { isSameCollation, type ResolvedView } from './resolve-view.ts';

/**
 * Reads a view for `$lookup`, `$graphLookup` or `$unionWith`: a superset of its documents that match
 * `wanted`.
 */
export function readView(
  operation: Operation,
  { source, stages, collation }: ResolvedView,
  wanted: Doc,
  pipelineOf: (context: Context) => PipelineContext,
): Batches {
  const { services, database, name } = operation;
  const container = operation.value(name);
  const own = typeof container === 'string' ? services.catalog.findAny({ database, container }) : undefined;
  if (!isSameCollation(operation.document('collation') ?? own?.collation, collation))
    throw new MongoError('OptionNotSupportedOnView', "Cannot override a view's default collation");
  const options = new Fields('view', doc({ collation: collation ?? { locale: 'simple' } }));
  const context = operation.contextFor(source, options);
  const onFields = conditionsOf(wanted).filter(([path]) => !path.startsWith('$'));
  const rest = withEarlyMatch([...stages, ...onFields.map((one) => doc({ $match: new Map([one]) }))]);
  const filter = rest[0]?.has('$match') ? (rest.shift()?.get('$match') as Doc) : doc();
  const geoField = source?.indexes.flatMap(({ geoFields }) => geoFields)[0];
  const input = new Query(operation, source, { filter, context }).batches();
  return runPipeline(rest, input, { ...pipelineOf(context), geoField });
}
