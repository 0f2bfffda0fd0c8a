import { ARRAY_ELEMENT, encodeIndexValue, type PathSegment } from '../../index/index.ts';
import {
  type Access,
  chooseCandidates,
  type IndexCoverage,
  indexedPath,
  memberOf,
  PostingMeter,
  type Value,
} from '../../scan/index.ts';
import { type CompiledQuery, frameFor } from '../binder/compiled-query.ts';
import type { ExecuteOptions, QueryPage } from '../execution/execute-options.ts';
import { parseItem } from '../execution/item-reader.ts';
import { azureCondition, indexablePart } from '../planner/azure-access.ts';
import { bindInTurns } from '../planner/plan.ts';

/** The sample is spread over this many of the first candidates. */
const LISTED_MAX = 2048;
const SAMPLE_SIZE = 32;
/** Its multiples spread evenly, and follow no period of the data. */
const GOLDEN_RATIO = 0.618_034;

type Path = readonly PathSegment[];

/** Pretends that every property has an index, and lists those that a plan asks for. */
export function withAllIndexes(real: IndexCoverage): { indexer: IndexCoverage; asked: Path[] } {
  const asked: Path[] = [];
  const coverage = (path: Path) => {
    if (path.some((step) => typeof step !== 'string' && step !== ARRAY_ELEMENT)) return real.coverage(path);
    asked.push(path);
    return { indexed: true, explicit: false };
  };
  return { indexer: { coverage, composites: [] }, asked };
}

/** Whether the indexes that the filter lacks would spare less than half of the `loaded` items. */
export async function isUnselective(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  { indexHits, matches }: QueryPage,
  loaded: number,
): Promise<boolean> {
  if (compiled.condition === undefined || matches?.access.isExact !== false) return false;
  const { source, epkRange, parameters, environment, pause } = options;
  const condition = indexablePart(azureCondition(compiled.condition));
  const frame = frameFor(compiled, parameters, environment);
  const { indexer, asked } = withAllIndexes(options.indexer);
  const ideal = await bindInTurns(condition, { ...options, indexer }, frame);
  if (asked.every((path) => options.indexer.coverage(path).indexed)) return false;
  if (loaded === 0 || loaded < 2 * indexHits) return true;
  if (ideal.isExact) return false;
  const access = await bindInTurns(condition, options, frame);
  const meter = new PostingMeter(pause && { turn: pause });
  const { numbers } = await chooseCandidates({
    source,
    access,
    epkRange,
    after: -1,
    meter,
    isWhole: true,
    isBare: true,
  });
  const listed = await numbers.next(Math.min(LISTED_MAX, Math.ceil(loaded))).finally(() => numbers.close());
  const paths = new Map(asked.map((path) => [indexedPath(path).id.toString('latin1'), path]));
  let spared = 0;
  for (let n = 0; n < SAMPLE_SIZE && listed.length > 0; n++) {
    const [item] = await source.load([
      listed[Math.floor(((n * GOLDEN_RATIO) % 1) * listed.length)] as number,
    ]);
    if (item !== undefined && !finds(ideal, parseItem(item), paths)) spared++;
    await pause?.();
  }
  return 2 * spared < SAMPLE_SIZE;
}

function finds(access: Access, item: Value, paths: ReadonlyMap<string, Path>): boolean {
  if ('terms' in access)
    return access.terms[access.kind === 'and' ? 'every' : 'some']((term) => finds(term, item, paths));
  const path = 'pathId' in access ? paths.get(access.pathId.toString('latin1')) : undefined;
  if (path === undefined || !('range' in access)) return access.kind !== 'nothing';
  const isListed = valuesAt(item, path).some((value) => {
    const key = encodeIndexValue(value);
    if (key.compare(access.range.from) < 0 || key.compare(access.range.to) >= 0) return false;
    if (access.kind === 'points') return access.values.has(key.toString('latin1'));
    return (
      access.kind !== 'filter' ||
      (typeof value === 'object' && value !== null) ||
      access.holds(value) !== false
    );
  });
  return isListed !== (access.kind === 'except');
}

function valuesAt(value: Value, [step, ...rest]: Path): Value[] {
  if (step === undefined) return [value];
  if (typeof step === 'string') return valuesAt(memberOf(value, step), rest);
  return Array.isArray(value) ? value.flatMap((element) => valuesAt(element, rest)) : [];
}
