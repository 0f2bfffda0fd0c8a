/** Access paths for equality: the items whose value at a path equals one value, or any of several. */
import { isNested, type Json, type JsonObject, type StepCounter, type Steps } from '../base/index.ts';
import {
  ARRAY_ELEMENT,
  encodeIndexValue,
  equalRange,
  type IndexRange,
  isEmptyRange,
  isExact,
  type PathStep,
} from '../index/index.ts';
import { type Access, intersection, NOTHING, PointValues, UNKNOWN, union } from './access.ts';
import type { IndexCoverage } from './indexed-path.ts';
import { type IndexedPath, indexedPath } from './indexed-path.ts';
import type { Value } from './values.ts';

/** The maximum number of elements or members by which an array or object is looked up. */
const PARTS_SOUGHT_MAX = 8;
/** Beyond this many shapes, further arrays and objects are looked up only by their type. */
const SHAPES_MAX = 16;

/** The entries of a path with a value in the range; `NOTHING` if the range is undefined or empty. */
export function scanPath(
  path: IndexedPath,
  range: IndexRange | undefined,
  indexes: IndexCoverage,
  { isPoint }: { isPoint: boolean },
): Access {
  if (range === undefined || isEmptyRange(range)) return NOTHING;
  if (!indexes.coverage(path.segments).indexed) return UNKNOWN;
  const isBelowArray = path.segments.includes(ARRAY_ELEMENT);
  return { kind: 'scan', pathId: path.id, range, isPoint, isBelowArray, isExact: range.exact };
}

/** Items with a value equal to `value`; there are none when it is undefined. */
export function equalTo(path: IndexedPath, value: Value, indexes: IndexCoverage): Access {
  // Explicit paths have entries for undefined, but nothing is ever equal to it.
  if (value === undefined) return NOTHING;
  const found = scanPath(path, equalRange(value), indexes, { isPoint: true });
  if (!isNested(value)) return found;
  const parts = partsOf(value).map(([step, part]) =>
    scanPath(partPath(path, step), equalRange(part), indexes, { isPoint: true }),
  );
  return intersection([found, ...parts]);
}

/** Like `equalTo`, for any of a few values. */
export function equalToAny(path: IndexedPath, values: readonly Value[], indexes: IndexCoverage): Access {
  return union(values.map((value) => equalTo(path, value, indexes)));
}

/** Like `equalToAny` for a long list, and yields between steps. */
export function* equalToManySteps(
  path: IndexedPath,
  list: readonly Value[],
  { indexes, steps }: { readonly indexes: IndexCoverage; readonly steps: StepCounter },
): Steps<Access> {
  const wanted = new PointValues();
  const shapes = new Shapes(path);
  let isWhole = true;
  for (const sought of list) {
    // Nothing is equal to these.
    if (sought === undefined || Number.isNaN(sought)) continue;
    steps.add();
    if (steps.isDue()) yield;
    if (isNested(sought) && shapes.add(sought)) continue;
    const encoded = encodeIndexValue(sought);
    isWhole &&= isExact(encoded);
    wanted.add(encoded);
  }
  const found = shapes.access(indexes);
  if (wanted.isEmpty) return union(found);
  const { indexed } = indexes.coverage(path.segments);
  return union([...found, indexed ? wanted.at(path.id, isWhole) : UNKNOWN]);
}

/**
 * The first elements or members. An index stores only the type of an array or object, so these narrow the
 * search.
 */
function partsOf(value: Json[] | JsonObject): [PathStep, Json][] {
  if (Array.isArray(value)) {
    return value.slice(0, PARTS_SOUGHT_MAX).map((element) => [ARRAY_ELEMENT, element]);
  }
  const parts: [PathStep, Json][] = [];
  for (const name in value) {
    if (parts.length === PARTS_SOUGHT_MAX) break;
    parts.push([name, value[name] as Json]);
  }
  return parts;
}

function partPath({ segments }: IndexedPath, step: PathStep): IndexedPath {
  return indexedPath([...segments, step]);
}

/** Arrays of one length, or objects with the same member names. */
interface Shape {
  /** The range of the bare type, array or object. */
  readonly range: IndexRange;
  readonly parts: readonly { readonly path: IndexedPath; readonly values: PointValues }[];
}

/**
 * Groups many arrays and objects by shape. Those of one shape are looked up together, by the set of values
 * that each of their parts may have.
 */
class Shapes {
  readonly #path: IndexedPath;
  readonly #shapes = new Map<string, Shape>();

  constructor(path: IndexedPath) {
    this.#path = path;
  }

  /** Returns false if the value has no parts, or there are too many shapes. */
  add(value: Json[] | JsonObject): boolean {
    const parts = partsOf(value);
    const name = JSON.stringify(Array.isArray(value) ? parts.length : parts.map(([step]) => step));
    let shape = this.#shapes.get(name);
    if (shape === undefined) {
      if (parts.length === 0 || this.#shapes.size === SHAPES_MAX) return false;
      const sought = parts.map(([step]) => ({ path: partPath(this.#path, step), values: new PointValues() }));
      shape = { range: equalRange(value), parts: sought };
      this.#shapes.set(name, shape);
    }
    for (const [place, [, part]] of parts.entries()) shape.parts[place]?.values.add(encodeIndexValue(part));
    return true;
  }

  /** One access for each shape. */
  access(indexes: IndexCoverage): Access[] {
    return [...this.#shapes.values()].map(({ range, parts }) => {
      const known = parts.filter(({ path }) => indexes.coverage(path.segments).indexed);
      const type = scanPath(this.#path, range, indexes, { isPoint: true });
      return intersection([type, ...known.map(({ path, values }) => values.at(path.id, false))]);
    });
  }
}
