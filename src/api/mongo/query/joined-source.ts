/** Opens the collection or view that a `$lookup`, `$graphLookup`, `$unionWith` or `$merge` reads. */
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import type { PipelineContext, Source, Target } from '../pipeline/index.ts';
import { planVectorSearch } from '../vectors/vector-search.ts';
import { isSameCollation, qualified, type ResolvedView, resolveView } from '../views/resolve-view.ts';
import { planPipeline } from './pipeline-plan.ts';

/** The default key of `$geoNear`. */
export const geoFieldOf = (collection: Collection | undefined): string | undefined =>
  collection?.indexes.find(({ geoFields }) => geoFields.length > 0)?.geoFields[0];

function checkCollation(operation: Operation, { collation }: ResolvedView): void {
  const { services, database, name } = operation;
  const container = operation.value(name);
  const own = typeof container === 'string' ? services.catalog.findAny({ database, container }) : undefined;
  if (!isSameCollation(operation.document('collation') ?? own?.collation, collation))
    throw new MongoError('OptionNotSupportedOnView', "Cannot override a view's default collation");
}

export function openSource(operation: Operation, target: Target, outer: PipelineContext): Source {
  const { catalog } = operation.services;
  const path = { database: target.database ?? operation.database, container: target.collection };
  const view = resolveView(catalog, path);
  const collection = view ? view.source : catalog.findAny(path);
  const context: PipelineContext = {
    ...outer,
    textFields: collection?.textIndex?.weights,
    textLanguage: collection?.textIndex?.spec.get('default_language'),
    textOverride: collection?.textIndex?.spec.get('language_override'),
    geoField: geoFieldOf(collection),
    isByDistance: false,
    hasSearchScore: false,
    search: (stage) => planVectorSearch(operation, catalog.findUnparked(path), stage).results,
  };
  return {
    stages: qualified(view?.stages ?? [], path.database),
    context,
    run(stages, variables, expected) {
      if (view !== undefined) checkCollation(operation, view);
      // A cursor may outlive the collection that had the name.
      const current = view ? resolveView(catalog, path)?.source : catalog.findUnparked(path);
      return planPipeline(operation, current, stages, { context: { ...context, variables }, expected })
        .results;
    },
  };
}
