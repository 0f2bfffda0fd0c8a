/** Finds the indexes that a query lacks, without running it. */
import { DatabaseError } from '../../errors/index.ts';
import { ARRAY_ELEMENT } from '../../index/index.ts';
import type { Filter } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import {
  beginEnvironment,
  compileQuery,
  type MissingIndexes,
  missingIndexesOf,
  type QuerySpec,
  unindexedPaths,
} from '../../sql/index.ts';
import type { ContainerPath } from '../messages.ts';
import type { Containers } from './containers.ts';

export function missingIndexes(
  { containers, runtime }: { readonly containers: Containers; readonly runtime: Pick<Runtime, 'nowMs'> },
  path: ContainerPath,
  query: QuerySpec | Filter,
): MissingIndexes {
  try {
    const handle = containers.owner(path);
    const { indexer, computed } = handle;
    const excluded = handle.record.definition.indexingPolicy.excludedPaths.map((one) => one.path);
    if ('kind' in query) {
      const paths = pathsOf(query).map((steps) => steps.map((step) => step ?? ARRAY_ELEMENT));
      return { paths: unindexedPaths(paths, indexer), composites: [], excluded };
    }
    const compiled = (computed?.compile ?? compileQuery)(query.query, query.parameters);
    // The choice of indexes does not depend on random numbers.
    const environment = beginEnvironment({ nowMs: () => runtime.nowMs(), random: () => 0 }, handle);
    return {
      ...missingIndexesOf(compiled, { parameters: query.parameters, environment, indexer }),
      excluded,
    };
  } catch (error) {
    if (error instanceof DatabaseError) return { paths: [], composites: [] };
    throw error;
  }
}

/** The paths of the conditions that a range index can serve. */
function pathsOf(filter: Filter): (readonly (string | null)[])[] {
  if ('terms' in filter) return filter.terms.flatMap(pathsOf);
  return filter.kind === 'words' || filter.kind === 'near' ? [] : [filter.path];
}
