/**
 * While an index is converted to a new policy, its items are indexed under different rules. Queries then use
 * only the paths that all of them treat alike, which are always complete.
 */
import type { Coverage, Indexer, PathSegment } from '../../index/index.ts';
import { compileRules } from './derived-indexers.ts';
import type { IndexRules, Manifest } from './index-runs.ts';
import { rulesLacking } from './stored-vectors.ts';

const OTHER_INDEXERS_MAX = 4;

/** By a partition's own indexer, the others of its conversion. Each query and each batch needs them again. */
const otherIndexers = new WeakMap<Indexer, Map<string, Indexer>>();

/** The indexer for `rules`. Reuses `own` if it has those rules. */
export function indexerOf(rules: string, own: Indexer): Indexer {
  if (rules === own.rules) return own;
  const others = otherIndexers.get(own) ?? new Map<string, Indexer>();
  // Containers without an index share one indexer, so the map needs a limit.
  if (others.size > OTHER_INDEXERS_MAX) others.clear();
  const indexer = others.get(rules) ?? compileRules(rules);
  otherIndexers.set(own, others.set(rules, indexer));
  return indexer;
}

/** Returns a function that gives the indexer under which the stored item with a number is indexed. */
export function indexersByNumber(
  { rules, conversion }: IndexRules,
  own: Indexer,
): (number: number) => Indexer {
  const indexer = indexerOf(rules, own);
  if (conversion === undefined) return () => indexer;
  const next = indexerOf(conversion.rules, own);
  return (number) => (number <= conversion.upTo ? next : indexer);
}

type CommonCoverage = Pick<Indexer, 'coverage' | 'composites'> & {
  /** The vector indexes whose stored codes are complete. */
  readonly vectors?: Indexer['vectors'];
  readonly rules?: string | readonly string[];
};

/** The rules behind a source's coverage, from which `coverageOfRules` rebuilds it in another process. */
export function rulesOfCoverage({ rules = [] }: CommonCoverage): string[] {
  return [rules].flat();
}

/**
 * The coverage that queries may rely on: the intersection of all the rules in use in the store or in memory.
 */
export function commonCoverage(manifests: readonly Manifest[], own: Indexer): CommonCoverage {
  const others = new Set<string>();
  for (const { rules } of manifests) {
    if (rules === undefined) continue;
    others.add(rules.rules);
    if (rules.conversion !== undefined) others.add(rules.conversion.rules);
  }
  return coverageOfRules(others, own);
}

/** What `own` has in common with all of the given rules. */
export function coverageOfRules(all: Iterable<string>, own: Indexer): CommonCoverage {
  const others = new Set(all);
  others.delete(own.rules);
  if (others.size === 0) return own;
  const rest = [...others].map((rules) => indexerOf(rules, own));
  const indexers = [own, ...rest];
  return {
    rules: [own.rules, ...others],
    vectors: own.vectors.filter((rule) =>
      rest.every(({ vectors }) => rulesLacking([rule], vectors).length === 0),
    ),
    composites: own.composites.map((composite) => {
      const isThere = rest.every(({ composites }) => composites.some(({ id }) => id.equals(composite.id)));
      return isThere ? composite : { ...composite, isComing: true };
    }),
    coverage(segments: readonly PathSegment[]): Coverage {
      const [first, ...rest] = indexers.map((indexer) => indexer.coverage(segments));
      const isAlike = rest.every(
        (each) =>
          each.indexed === first?.indexed &&
          each.explicit === first.explicit &&
          each.hasParts === first.hasParts &&
          each.analysis === first.analysis,
      );
      if (isAlike && first !== undefined) return first;
      return { indexed: false, explicit: first?.explicit === true, isComing: first?.indexed === true };
    },
  };
}
