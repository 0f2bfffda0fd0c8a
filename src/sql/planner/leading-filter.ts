/**
 * The comparisons with which WHERE begins, as a filter for a sieve. An item that fails one is dropped before
 * any expression that could throw or be charged for its work, so skipping the item changes nothing.
 */
import { ARRAY_ELEMENT } from '../../index/index.ts';
import type { Filter, FilterValue } from '../../resource/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { LATER, LongWork } from '../eval/long-work.ts';
import type { Condition } from './condition.ts';

const ANYTHING: Filter = { kind: 'and', terms: [] };
const TERMS_MAX = 64;

/** Every item that satisfies the condition matches the filter. */
export function leadingFilter(condition: Condition, frame: Frame): Filter {
  // Use a separate frame, so that the operands do not count as the execution's work once more.
  const own: Frame = { ...frame, slots: [...frame.slots], work: new LongWork() };
  const whole = condition.kind === 'opaque' ? (condition.narrowed ?? condition) : condition;
  const terms: Filter[] = [];
  for (const term of whole.kind === 'and' ? whole.terms.slice(0, TERMS_MAX) : [whole]) {
    const filter = own.work.attempt(() => filterOf(term, own));
    if (filter === undefined || filter === LATER) break;
    terms.push(filter);
  }
  return { kind: 'and', terms };
}

/** Undefined unless the condition only compares properties. */
function filterOf(condition: Condition, frame: Frame): Filter | undefined {
  if ('terms' in condition) {
    if (condition.terms.length > TERMS_MAX) return undefined;
    const terms = condition.terms.map((term) => filterOf(term, frame));
    return terms.every((term) => term !== undefined) ? { kind: condition.kind, terms } : undefined;
  }
  if (condition.kind === 'fixed') return ANYTHING;
  if (!('path' in condition) || condition.path.segments.includes(ARRAY_ELEMENT)) return undefined;
  const path = condition.path.segments as readonly string[];
  switch (condition.kind) {
    case 'type':
      return condition.isNegated ? ANYTHING : { kind: 'defined', path };
    case 'in': {
      if (condition.values.length > TERMS_MAX) return ANYTHING;
      const values = condition.values.map((value) => value(frame));
      return values.every(isScalar) ? { kind: 'in', path, values } : undefined;
    }
    case 'prefix': {
      const prefix = condition.value(frame);
      return typeof prefix === 'string' ? { kind: 'prefix', path, prefix } : undefined;
    }
    case 'compare': {
      const value = condition.value(frame);
      if (!isScalar(value)) return undefined;
      if (condition.operator === '=') return { kind: 'equals', path, value };
      return {
        kind: 'range',
        path,
        [condition.operator[0] === '>' ? 'from' : 'to']: { value, isInclusive: true },
      };
    }
    default:
      return undefined;
  }
}

function isScalar(value: Value): value is FilterValue {
  return value === null || ['string', 'number', 'boolean'].includes(typeof value);
}
