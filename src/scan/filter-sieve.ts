/** Makes a `Sieve` of a filter, and loads the items that have passed one. */
import { Sieve, type SieveTerm, type ValueInterval } from '../base/index.ts';
import type { Filter, FilterValue, ValueFilter } from '../resource/index.ts';
import type { ItemNumber, QuerySource, SourceItem } from './source.ts';

/** A sieve that passes every item that matches; undefined if the filter gives it nothing to test. */
export function sieveOf(filter: Filter): Sieve | undefined {
  return Sieve.of(termsOf(filter));
}

/** Terms that every match satisfies. */
function termsOf(filter: Filter): SieveTerm[] {
  switch (filter.kind) {
    case 'and':
      return filter.terms.flatMap(termsOf);
    case 'or': {
      const branches = filter.terms.map((branch) => termsOf(branch)[0]);
      const name = branches[0]?.name;
      if (name === undefined || !branches.every((branch) => branch?.name === name)) return [];
      const lists = branches.map((branch) => branch?.intervals);
      return [{ name, intervals: lists.every((list) => list !== undefined) ? lists.flat() : undefined }];
    }
    case 'equals':
    case 'in':
    case 'range':
    case 'prefix':
    case 'type':
    case 'defined': {
      // If the path ends in the elements of an array, that array passes as the value of the last name.
      const name = filter.path.findLast((step) => typeof step === 'string');
      return name === undefined ? [] : [{ name, intervals: intervalsOf(filter) }];
    }
    default:
      return [];
  }
}

function intervalsOf(filter: ValueFilter): ValueInterval[] | undefined {
  if (filter.kind === 'equals') return [pointOf(filter.value)];
  if (filter.kind === 'in') return filter.values.map(pointOf);
  if (filter.kind === 'prefix') return [{ kind: 'prefix', prefix: filter.prefix }];
  if (filter.kind !== 'range') return undefined;
  const [from, to] = [filter.from?.value, filter.to?.value];
  if (from === undefined && to === undefined) return undefined;
  if (isNumberOrOpen(from) && isNumberOrOpen(to)) return [{ kind: 'numbers', from, to }];
  return isTextOrOpen(from) && isTextOrOpen(to) ? [{ kind: 'texts', from, to }] : undefined;
}

const isNumberOrOpen = (end: FilterValue | undefined) => end === undefined || typeof end === 'number';
const isTextOrOpen = (end: FilterValue | undefined) => end === undefined || typeof end === 'string';

function pointOf(value: FilterValue): ValueInterval {
  if (typeof value === 'number') return { kind: 'numbers', from: value, to: value };
  return typeof value === 'string' ? { kind: 'texts', from: value, to: value } : { kind: 'literal', value };
}

/** Like `load`, but for each number that `sift` has `rejected`, the result has what `standIn` gives. */
export function loadPassed<T>(
  numbers: readonly ItemNumber[],
  rejected: readonly number[],
  source: Pick<QuerySource, 'load'>,
  standIn: (number: ItemNumber, bytes: number) => T,
): Promise<(SourceItem | T | undefined)[]> {
  if (rejected.length === 0) return source.load(numbers);
  return source.load(numbers.filter((_, place) => rejected[place] === 0)).then((items) => {
    let next = 0;
    return numbers.map((number, place) => {
      const bytes = rejected[place] as number;
      return bytes === 0 ? items[next++] : standIn(number, bytes);
    });
  });
}
