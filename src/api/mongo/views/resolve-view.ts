/** A view is an empty container whose options name a source and a pipeline. */
import {
  type Doc,
  doc,
  expandCollation,
  firstName,
  isDoc,
  keyOf,
  type MaybeValue,
  MongoError,
} from '../bson/index.ts';
import type { Catalog } from '../catalog/catalog.ts';
import type { Collection, ViewDefinition } from '../catalog/collection.ts';
import { type Namespace, nameOf } from '../catalog/namespace.ts';

const DEPTH_MAX = 20;
const JOINS = ['$lookup', '$graphLookup', '$unionWith'];

/** A view as one pipeline over a collection. */
export interface ResolvedView {
  /** Undefined if the collection does not exist. */
  readonly source: Collection | undefined;
  readonly stages: readonly Doc[];
  readonly collation: Doc | undefined;
}

export function isSameCollation(...specs: [Doc | undefined, Doc | undefined]): boolean {
  const [a, b] = specs.map((spec) => keyOf(expandCollation(spec) ?? null));
  return a === b;
}

/** Undefined unless the namespace is a view. */
export function resolveView(catalog: Catalog, namespace: Namespace): ResolvedView | undefined {
  let source = catalog.findAny(namespace);
  if (source?.view === undefined) return undefined;
  const { collation } = source;
  // Check again on each read: two concurrent definitions can form a cycle that neither check saw.
  checkViewGraph(catalog, source.path, source.view, collation);
  const stages: Doc[] = [];
  while (source?.view !== undefined) {
    stages.unshift(...source.view.pipeline);
    source = catalog.findAny({ database: namespace.database, container: source.view.viewOn });
  }
  return { source, stages, collation };
}

/** Refuses a definition that leads to a cycle, too many views or a view with another collation. */
export function checkViewGraph(
  catalog: Catalog,
  root: Namespace,
  definition: ViewDefinition,
  collation: Doc | undefined,
): void {
  /** The greatest depth at which each view has been checked. */
  const depths = new Map<string, number>();
  const visit = ({ viewOn, pipeline }: ViewDefinition, trail: readonly string[]): void => {
    if (trail.length > DEPTH_MAX)
      throw new MongoError('ViewDepthLimitExceeded', `View depth too deep; maximum depth is ${DEPTH_MAX}`);
    for (const path of [{ ...root, container: viewOn }, ...sourcesOf(pipeline, root.database)]) {
      const name = nameOf(path);
      if (trail.includes(name))
        throw new MongoError('GraphContainsCycle', `View cycle detected: ${[...trail, name].join(' => ')}`);
      const next = catalog.findAny(path);
      if (next?.view === undefined || (depths.get(name) ?? 0) >= trail.length) continue;
      depths.set(name, trail.length);
      if (!isSameCollation(next.collation, collation))
        throw new MongoError(
          'OptionNotSupportedOnView',
          `View ${nameOf(root)} has conflicting collation with view ${name}`,
        );
      visit(next.view, [...trail, name]);
    }
  };
  visit(definition, [nameOf(root)]);
}

/** The namespaces that the stages read besides their input. */
export function sourcesOf(stages: MaybeValue | readonly Doc[], database: string): Namespace[] {
  if (!Array.isArray(stages)) return [];
  return stages.filter(isDoc).flatMap((stage) => {
    const name = firstName(stage) ?? '';
    const spec = stage.get(name);
    if (name === '$facet' && isDoc(spec))
      return [...spec.values()].flatMap((one) => sourcesOf(one, database));
    if (!JOINS.includes(name)) return [];
    const from = isDoc(spec) ? (spec.get('from') ?? spec.get('coll')) : spec;
    const [db, container] = isDoc(from) ? [from.get('db'), from.get('coll')] : [database, from];
    const own = typeof container === 'string' ? [{ database: String(db ?? database), container }] : [];
    return [...own, ...sourcesOf(isDoc(spec) ? spec.get('pipeline') : undefined, database)];
  });
}

/** The valid stages of a view, in a form that reads the same collections from any other database. */
export function qualified(stages: readonly Doc[], database: string): Doc[] {
  return stages.map((stage) => {
    const name = firstName(stage);
    if (name !== '$facet' && !JOINS.includes(name)) return stage;
    const given = stage.get(name);
    const spec = isDoc(given) ? new Map(given) : doc({ coll: given });
    for (const [field, value] of spec) {
      if (name === '$facet' || field === 'pipeline') spec.set(field, qualified(value as Doc[], database));
      else if (field === 'from' || field === 'coll')
        spec.set(field, new Map([['db', database], ...(isDoc(value) ? value : doc({ coll: value }))]));
    }
    return doc().set(name, spec);
  });
}
