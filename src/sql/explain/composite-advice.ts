import { type CompositeIndex, compositeIndex, DERIVED_NAME } from '../../index/index.ts';
import { type Access, type IndexCoverage, indexedPath, type ScanAccess } from '../../scan/index.ts';
import type { DocumentPath } from '../binder/document-path.ts';
import { compositePart } from '../planner/composite-access.ts';
import type { Condition } from '../planner/condition.ts';

/** The indexing policy allows no more paths in a composite index. */
const PATHS_MAX = 8;
const ADVICE_MAX = 4;

/**
 * Suggests composite indexes that would answer more of the condition in one scan than the existing ones: its
 * equalities, followed by one of its ranges. `access` is the plan without composite indexes.
 */
export function missingComposites(
  condition: Condition | undefined,
  access: Access,
  { composites }: Pick<IndexCoverage, 'composites'>,
): readonly CompositeIndex[] {
  if (condition === undefined || access.kind !== 'and') return [];
  const paths = new Map([...propertiesOf(condition)].map((path) => [idText(indexedPath(path).id), path]));
  const scans = access.terms.filter(
    (term): term is ScanAccess => term.kind === 'scan' && term.isExact && paths.has(idText(term.pathId)),
  );
  const points = scans.filter(({ isPoint }) => isPoint).slice(0, PATHS_MAX - 1);
  const ranges = scans.filter(({ isPoint }) => !isPoint);
  const told = (index: CompositeIndex) =>
    index.isComing === true ? 0 : (compositePart(index, access)?.terms.length ?? 0);
  const best = Math.max(1, ...composites.map(told));
  const candidates = ranges.length === 0 ? [points] : ranges.map((range) => [...points, range]);
  return candidates
    .map((terms) => {
      const path = ({ pathId }: ScanAccess) => paths.get(idText(pathId)) ?? [];
      return compositeIndex(terms.map((term) => ({ path: path(term), isDescending: false })));
    })
    .filter((index) => told(index) > best)
    .slice(0, ADVICE_MAX);
}

/** The properties outside arrays that the condition constrains for every row. */
function* propertiesOf(condition: Condition): Generator<DocumentPath> {
  switch (condition.kind) {
    case 'and':
      for (const term of condition.terms) yield* propertiesOf(term);
      return;
    case 'opaque':
      if (condition.narrowed !== undefined) yield* propertiesOf(condition.narrowed);
      return;
    case 'compare':
    case 'prefix':
    case 'type': {
      const { segments } = condition.path;
      if (String(segments[0]).startsWith(DERIVED_NAME)) return;
      if (segments.every((segment) => typeof segment === 'string')) yield segments;
    }
  }
}

function idText(id: Buffer): string {
  return id.toString('latin1');
}
