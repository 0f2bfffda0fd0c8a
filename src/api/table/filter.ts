/** `$filter` conditions and their evaluation. */
import { SHAPE_LENGTH_MAX } from '../../monitor/index.ts';
import { decodeInt64, EDM, type EdmValue } from './edm.ts';

export type Operator = 'eq' | 'ne' | 'gt' | 'ge' | 'lt' | 'le';

export interface Comparison {
  readonly kind: 'compare';
  readonly name: string;
  readonly operator: Operator;
  readonly value: EdmValue;
}

export type Condition =
  | Comparison
  | { readonly kind: 'not'; readonly term: Condition }
  | { readonly kind: 'and' | 'or'; readonly terms: readonly Condition[] };

export const ALWAYS: Condition = { kind: 'and', terms: [] };
export const NEVER: Condition = { kind: 'or', terms: [] };

export function compareText(name: string, operator: Operator, text: string): Comparison {
  return { kind: 'compare', name, operator, value: { $t: EDM.String, $v: text } };
}

export function matches(condition: Condition, row: { get(name: string): EdmValue | undefined }): boolean {
  switch (condition.kind) {
    case 'and':
      return condition.terms.every((term) => matches(term, row));
    case 'or':
      return condition.terms.some((term) => matches(term, row));
    case 'not':
      return !matches(condition.term, row);
    case 'compare':
      return holds(row.get(condition.name), condition);
  }
}

/** The properties that a condition compares. */
export function namesIn(condition: Condition, names = new Set<string>()): Set<string> {
  if (condition.kind === 'compare') return names.add(condition.name);
  for (const term of condition.kind === 'not' ? [condition.term] : condition.terms) namesIn(term, names);
  return names;
}

export function comparisonsIn(condition: Condition): number {
  if (condition.kind === 'compare') return 1;
  if (condition.kind === 'not') return comparisonsIn(condition.term);
  return condition.terms.reduce((sum, term) => sum + comparisonsIn(term), 0);
}

/** The value of an Int32, Int64 or Double; undefined for the other types. */
export function numberOf({ $t, $v }: EdmValue): number | bigint | undefined {
  if ($t === EDM.Int64) return decodeInt64(String($v));
  return $t === EDM.Int32 || $t === EDM.Double ? Number($v) : undefined;
}

function comparable(value: EdmValue): string | number | bigint | boolean {
  if (value.$t === EDM.Binary) return Buffer.from(String(value.$v), 'base64').toString('latin1');
  return numberOf(value) ?? value.$v;
}

/** A missing property or one of another type never matches. The three numeric types compare by value. */
function holds(actual: EdmValue | undefined, { operator, value }: Comparison): boolean {
  if (actual === undefined) return false;
  if (actual.$t !== value.$t && (numberOf(actual) === undefined || numberOf(value) === undefined))
    return false;
  const left = comparable(actual);
  const right = comparable(value);
  // Unlike ===, the order operators compare a bigint with a number.
  switch (operator) {
    case 'eq':
      return left >= right && left <= right;
    case 'ne':
      return !(left >= right && left <= right);
    case 'gt':
      return left > right;
    case 'ge':
      return left >= right;
    case 'lt':
      return left < right;
    case 'le':
      return left <= right;
  }
}

/** The condition with `?` in place of its values. */
export function conditionShape(condition: Condition): string {
  if (condition.kind === 'compare') return `${condition.name} ${condition.operator} ?`;
  if (condition.kind === 'not') return `not (${conditionShape(condition.term)})`;
  const shapes = condition.terms.map((term) =>
    'terms' in term ? `(${conditionShape(term) || '?'})` : conditionShape(term),
  );
  return shapes.join(` ${condition.kind} `).slice(0, SHAPE_LENGTH_MAX + 1);
}
