/** Lowers a condition to an index filter that matches a superset of its entities. */
import type { Filter } from '../../resource/index.ts';
import { EDM, encodeInt64, INT64_MAX, INT64_MIN, unixMsOfTicks } from './edm.ts';
import { idOf, storedName } from './entity.ts';
import { type Comparison, type Condition, numberOf, type Operator } from './filter.ts';

const EVERYTHING: Filter = { kind: 'and', terms: [] };
const NOTHING: Filter = { kind: 'or', terms: [] };

/** Nested conjunctions and disjunctions are flattened. */
export function indexFilter(condition: Condition): Filter {
  if (condition.kind === 'not') return EVERYTHING;
  if (condition.kind === 'compare') return condition.operator === 'ne' ? EVERYTHING : lower(condition);
  const { kind } = condition;
  const terms = condition.terms
    .map(indexFilter)
    .flatMap((term) => (term.kind === kind ? term.terms : [term]));
  return { kind, terms };
}

function lower({ name, operator, value }: Comparison): Filter {
  const { $t, $v } = value;
  if (name === 'PartitionKey') return $t === EDM.String ? textRange(['$pk'], operator, String($v)) : NOTHING;
  if (name === 'RowKey') return $t === EDM.String ? textRange(['id'], operator, idOf(String($v))) : NOTHING;
  if (name === 'Timestamp')
    return $t === EDM.DateTime
      ? range(['_ts'], operator, Math.floor(unixMsOfTicks(String($v)) / 1000))
      : NOTHING;
  const path = [storedName(name), '$v'];
  const number = numberOf(value);
  if (number !== undefined) return numberRange(path, operator, number);
  if (operator === 'eq') return { kind: 'equals', path, value: $v };
  // Base64 does not keep the order of bytes.
  return typeof $v === 'string' && $t !== EDM.Binary ? textRange(path, operator, $v) : EVERYTHING;
}

function isLowerBound(operator: Operator): boolean {
  return operator === 'gt' || operator === 'ge';
}

/** The bound is inclusive, so `value` may be rounded. */
function range(path: readonly string[], operator: Operator, value: string | number): Filter {
  if (operator === 'eq') return { kind: 'equals', path, value };
  const bound = { value, isInclusive: true };
  return isLowerBound(operator) ? { kind: 'range', path, from: bound } : { kind: 'range', path, to: bound };
}

/** Filters compare UTF-16 units and the index code points: a bound stops where the two orders can differ. */
function textRange(path: readonly string[], operator: Operator, text: string): Filter {
  const cut = operator === 'eq' ? -1 : text.search(/[\ud7ff-\uffff]/);
  if (cut < 0) return range(path, operator, text);
  if (cut === 0) return EVERYTHING;
  const successor = text.slice(0, cut - 1) + String.fromCharCode(text.charCodeAt(cut - 1) + 1);
  return range(path, operator, isLowerBound(operator) ? text.slice(0, cut) : successor);
}

/** A number is stored as a JSON number, as the text of an Int64, or as the name of an infinity. */
function numberRange(path: readonly string[], operator: Operator, number: number | bigint): Filter {
  let whole = typeof number === 'bigint' ? number : BigInt(Math.floor(number));
  if (whole < INT64_MIN) whole = INT64_MIN;
  if (whole > INT64_MAX) whole = INT64_MAX;
  const terms = [range(path, operator, Number(number)), range(path, operator, encodeInt64(whole))];
  // 'Infinity' sorts above every Int64, so a lower bound already covers it.
  if (operator === 'lt' || operator === 'le') terms.push(range(path, 'eq', '-Infinity'));
  return { kind: 'or', terms };
}
