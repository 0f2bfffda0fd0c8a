/** The expression operators that search an array for a value. */
import { forEachSteps, type Steps } from '../../../base/index.ts';
import { compareValues, isNullish, keyOf, type MaybeValue, type Value } from '../bson/index.ts';
import { needArray, needInteger, type Operators, operandsOf, type Scope } from './operator.ts';
import { operandCost } from './operator-cost.ts';

/** A shorter array is scanned faster than it is looked up. A longer one's index takes too much memory. */
const INDEXED_LENGTH = { min: 256, max: 1 << 19 };
/** Indexing an array costs about as much as this many scans. */
const SCANS_MAX = 8;
/** The work of indexing one element. */
const KEY_WORK = 512;

/** A loop such as `$filter` searches one array for many values, so a long array gets an index. */
class ArraySearch {
  readonly #scope: Scope;
  readonly #costOf: (value: MaybeValue) => number;
  /** How often an array has been scanned, or else the first position of each of its values. */
  readonly #known = new WeakMap<Value[], number | Map<string, number>>();

  constructor(scope: Scope, name: string) {
    this.#scope = scope;
    this.#costOf = operandCost(name);
  }

  /** The first position from `start` on, or -1. It may suspend, as `Evaluation.finish` does. */
  find(array: Value[], value: MaybeValue, start = 0): number {
    const { context, evaluation } = this.#scope;
    // A collation has keys for only a limited number of strings.
    const mayIndex =
      array.length >= INDEXED_LENGTH.min && array.length <= INDEXED_LENGTH.max && !context.collation;
    return mayIndex && start === 0
      ? evaluation.finish(this.#findSteps(array, value))
      : this.#scan(array, value, start);
  }

  #scan(array: Value[], value: MaybeValue, start: number): number {
    const { collation } = this.#scope.context;
    this.#scope.spend(this.#costOf(value) + this.#costOf(array));
    return array.findIndex((element, at) => at >= start && compareValues(element, value, collation) === 0);
  }

  *#findSteps(array: Value[], value: MaybeValue): Steps<number> {
    const known = this.#known.get(array) ?? 0;
    if (typeof known === 'number' && known < SCANS_MAX) {
      this.#known.set(array, known + 1);
      return this.#scan(array, value, 0);
    }
    const positions = typeof known === 'number' ? yield* this.#index(array) : known;
    this.#scope.spend(this.#costOf(value));
    return positions.get(keyOf(value)) ?? -1;
  }

  *#index(array: Value[]): Steps<Map<string, number>> {
    const positions = new Map<string, number>();
    this.#scope.spend(this.#costOf(array));
    yield* forEachSteps(array.entries(), KEY_WORK, ([at, element]) => {
      const key = keyOf(element);
      if (!positions.has(key)) positions.set(key, at);
    });
    this.#known.set(array, positions);
    return positions;
  }
}

export const SEARCH_OPERATORS: Operators = {
  $in(spec, scope, name) {
    const [operands, search] = [operandsOf(spec, scope, name, 2, 2), new ArraySearch(scope, name)];
    return (root) => {
      const [value, array] = operands.map((operand) => operand(root));
      return search.find(needArray(array, name, 40081), value) >= 0;
    };
  },
  $indexOfArray(spec, scope, name) {
    const [operands, search] = [operandsOf(spec, scope, name, 2, 4), new ArraySearch(scope, name)];
    return (root) => {
      const [array, value, ...bounds] = operands.map((operand) => operand(root));
      if (isNullish(array)) return null;
      const elements = needArray(array, name, 40090);
      const [start = 0, end = Infinity] = bounds.map((bound) => needInteger(bound, name, 40096, 0));
      const position = search.find(elements, value, start);
      return position < end ? position : -1;
    };
  },
};
