/**
 * The ST_ functions, which wrap `index/spatial` with a cache of parsed geometries and with cost estimates.
 */

import type { Json, Steps } from '../../base/index.ts';
import {
  EARTH,
  isShapeWithin,
  isShapeWithinSteps,
  type ParsedShape,
  PLANE,
  parseShape,
  parseShapeSteps,
  type Shape,
  shapeArea,
  shapeAreaSteps,
  shapeDistance,
  shapeDistanceSteps,
  shapesIntersect,
  shapesIntersectSteps,
} from '../../index/index.ts';
import type { Value } from '../../scan/index.ts';
import type { GeospatialType, QueryEnvironment } from '../eval/environment.ts';
import { effortOf } from '../eval/long-values.ts';
import { EFFORT_AT_ONCE } from '../eval/long-work.ts';
import { type BuiltInFunction, type FunctionFamily, stable } from './built-in-function.ts';

type Surface = Parameters<typeof parseShape>[1];

interface LastShape {
  readonly value: Json;
  readonly surface: Surface;
  readonly parsed: ParsedShape;
  /** Whether it has so many points that comparing it with another such geometry may be expensive. */
  readonly isLong: boolean;
}

/** Parses geometries, and caches the latest one. */
class ShapeReader {
  #last: LastShape | undefined;

  read({ geospatialType }: QueryEnvironment, value: Json): ParsedShape {
    const surface = geospatialType === 'Geography' ? EARTH : PLANE;
    if (this.#last?.value === value && this.#last.surface === surface) return this.#last.parsed;
    return this.#keep(value, surface, parseShape(value, surface));
  }

  *steps({ geospatialType }: QueryEnvironment, value: Json): Steps<ParsedShape> {
    const surface = geospatialType === 'Geography' ? EARTH : PLANE;
    if (this.#last?.value === value && this.#last.surface === surface) return this.#last.parsed;
    return this.#keep(value, surface, yield* parseShapeSteps(value, surface));
  }

  #keep(value: Json, surface: Surface, parsed: ParsedShape): ParsedShape {
    this.#last = { value, surface, parsed, isLong: effortOf(value) > EFFORT_OF_SMALL };
    return parsed;
  }

  /** The effort of parsing a value; 0 for the cached one. */
  effort(value: Value): number {
    return this.#last !== undefined && this.#last.value === value ? 0 : EFFORT_OF_PLACE * effortOf(value);
  }

  /** Whether the geometry has many points. Cached, because nearly every row passes the same one. */
  isLong(value: Value): boolean {
    const last = this.#last;
    return last !== undefined && last.value === value ? last.isLong : effortOf(value) > EFFORT_OF_SMALL;
  }
}

/** The cost of parsing a coordinate, relative to just visiting it. */
const EFFORT_OF_PLACE = 4;
/** The effort of a geometry with a few dozen points. */
const EFFORT_OF_SMALL = 1_024;

function ofShape(
  signature: string,
  about: string,
  evaluate: (parsed: ParsedShape) => Value,
  /** The form that can yield, if the function is expensive even after parsing. */
  steps?: (shape: Shape) => Steps<Value>,
): BuiltInFunction {
  return stable(signature, about, () => {
    const reader = new ShapeReader();
    const atOnce = (environment: QueryEnvironment, value: Value) =>
      value === undefined ? undefined : evaluate(reader.read(environment, value));
    return Object.assign(atOnce, {
      long: {
        effort: (_: QueryEnvironment, value: Value) => reader.effort(value),
        *steps(environment: QueryEnvironment, value: Value): Steps<Value> {
          if (value === undefined) return undefined;
          const parsed = yield* reader.steps(environment, value);
          return parsed.kind === 'shape' && steps !== undefined
            ? yield* steps(parsed.shape)
            : evaluate(parsed);
        },
      },
    });
  });
}

/** Defines a function of two geometries. Its result is undefined unless both are valid. */
function ofTwoShapes(
  name: string,
  about: string,
  evaluate: (a: Shape, b: Shape) => Value,
  steps: (a: Shape, b: Shape) => Steps<Value>,
): BuiltInFunction {
  return stable(`${name}(geometry, geometry)`, about, () => {
    const [readFirst, readSecond] = [new ShapeReader(), new ShapeReader()];
    const trial = new Trial();
    const atOnce = (environment: QueryEnvironment, first: Value, second: Value) => {
      if (first === undefined || second === undefined) return undefined;
      if (trial.isOf(environment, first, second) && trial.isDone) return trial.value;
      const a = readFirst.read(environment, first);
      const b = readSecond.read(environment, second);
      return a.kind === 'shape' && b.kind === 'shape' ? evaluate(a.shape, b.shape) : undefined;
    };
    return Object.assign(atOnce, {
      long: {
        effort(environment: QueryEnvironment, first: Value, second: Value): number {
          const effort = readFirst.effort(first) + readSecond.effort(second);
          const [isFirstLong, isSecondLong] = [readFirst.isLong(first), readSecond.isLong(second)];
          if (isFirstLong && isSecondLong) return effort + 2 * EFFORT_AT_ONCE;
          if (effort > EFFORT_AT_ONCE || !(isFirstLong || isSecondLong)) return effort;
          if (first === undefined || second === undefined) return effort;
          if (trial.isOf(environment, first, second)) return effort + trial.effort;
          const a = readFirst.read(environment, first);
          const b = readSecond.read(environment, second);
          if (a.kind !== 'shape' || b.kind !== 'shape') return effort;
          return effort + trial.begin(environment, first, second, steps(a.shape, b.shape));
        },
        *steps(environment: QueryEnvironment, first: Value, second: Value): Steps<Value> {
          if (first === undefined || second === undefined) return undefined;
          const a = yield* readFirst.steps(environment, first);
          const b = yield* readSecond.steps(environment, second);
          return a.kind === 'shape' && b.kind === 'shape' ? yield* steps(a.shape, b.shape) : undefined;
        },
      },
    });
  });
}

/** The steps of a trial that run without yielding, each a fraction of a millisecond. */
const PIECES_TRIED = 8;
const EFFORT_OF_PIECE = 1_024;

/**
 * A trial run of a function of one large and one small geometry. It usually ends in one step but is sometimes
 * long, and only starting it can tell.
 */
class Trial {
  #geospatialType: GeospatialType | undefined;
  #first: Value;
  #second: Value;
  isDone = false;
  value: Value;
  /** The effort spent; above `EFFORT_AT_ONCE` if the trial did not finish. */
  effort = 0;

  isOf({ geospatialType }: QueryEnvironment, first: Json, second: Json): boolean {
    return this.#first === first && this.#second === second && this.#geospatialType === geospatialType;
  }

  /** Runs the first steps, and returns the effort. All executions of the compiled query share this object. */
  begin({ geospatialType }: QueryEnvironment, first: Json, second: Json, steps: Steps<Value>): number {
    this.#geospatialType = geospatialType;
    [this.#first, this.#second, this.isDone] = [first, second, false];
    this.effort = 2 * EFFORT_AT_ONCE;
    for (let piece = 1; piece <= PIECES_TRIED; piece++) {
      const { done, value } = steps.next();
      if (done !== true) continue;
      [this.value, this.isDone, this.effort] = [value, true, piece * EFFORT_OF_PIECE];
      break;
    }
    return this.effort;
  }
}

/** GeoJSON on the Earth, or on a plane when the container's `geospatialConfig` says `Geometry`. */
export const SPATIAL_FUNCTIONS: FunctionFamily = {
  title: 'Spatial',
  functions: [
    ofShape(
      'ST_AREA(geometry)',
      'square metres (units); 0 for points and lines',
      (parsed) => (parsed.kind === 'shape' ? shapeArea(parsed.shape) : undefined),
      shapeAreaSteps,
    ),
    ofTwoShapes(
      'ST_DISTANCE',
      'metres (units) between the nearest points; 0 if they intersect',
      shapeDistance,
      shapeDistanceSteps,
    ),
    ofTwoShapes('ST_INTERSECTS', 'true when they share a point', shapesIntersect, shapesIntersectSteps),
    ofShape('ST_ISVALID(geometry)', 'true for a valid geometry', (parsed) => parsed.kind === 'shape'),
    ofShape('ST_ISVALIDDETAILED(geometry)', '`{valid}`, and the `reason` when it is not', (parsed) =>
      parsed.kind === 'shape' ? { valid: true } : { valid: false, reason: parsed.reason },
    ),
    ofTwoShapes('ST_WITHIN', 'true when the first lies in the second', isShapeWithin, isShapeWithinSteps),
  ],
};
