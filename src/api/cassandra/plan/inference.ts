/** Infers types for untyped terms: constants, bind markers and terms that are built only from them. */
import type { Term } from '../cql/syntax.ts';
import { subterms } from '../cql/term-text.ts';
import { type CqlType, isSequence, TYPES } from '../types/cql-type.ts';
import { plainName } from './functions.ts';

const { int, bigint, varint, double, decimal } = TYPES;
const FORM_TYPES = { string: TYPES.text, boolean: TYPES.boolean, hex: TYPES.blob, duration: TYPES.duration };
/** A double keeps this many significant digits. */
const DOUBLE_DIGITS = 17;

/** Whether the term takes its type from its surroundings. */
export function isUntyped(term: Term): boolean {
  if (term.kind === 'call') return plainName(term.name) === 'fromjson';
  if (term.kind === 'map')
    return term.entries.every(
      ([key, value]) => (key.kind === 'column' || isUntyped(key)) && isUntyped(value),
    );
  return !['column', 'hint', 'cast'].includes(term.kind) && subterms(term).every(isUntyped);
}

/** The type to give an untyped term if its context allows several. Undefined for a bind marker. */
export function preferredType(term: Term): CqlType | undefined {
  const parts = term.kind === 'call' ? [] : subterms(term).map(preferredType);
  const [first, second] = parts;
  switch (term.kind) {
    case 'constant': {
      const { form, text } = term;
      if (form === 'integer')
        return [int, bigint].find(({ scalar }) => scalar?.parse(text) !== undefined) ?? varint;
      if (form === 'float') return text.replace(/e.*|\D/g, '').length > DOUBLE_DIGITS ? decimal : double;
      if (form === 'uuid') return text[14] === '1' ? TYPES.timeuuid : TYPES.uuid;
      return FORM_TYPES[form];
    }
    case 'list':
    case 'set':
      return first && { kind: term.kind, parts: [widest(parts) ?? first] };
    case 'map':
      return first && second && { kind: 'map', parts: [first, second] };
    case 'tuple':
      return parts.length > 1 && parts.every((part) => part !== undefined) ? { kind: 'tuple', parts } : first;
    case 'operation':
      return second === TYPES.duration ? TYPES.timestamp : (widest(parts) ?? first);
    default:
      return first;
  }
}

/** The widest numeric type in the list. Undefined unless one is wider than `int`. */
function widest(types: readonly (CqlType | undefined)[]): CqlType | undefined {
  return [decimal, double, varint, bigint].find((type) => types.includes(type));
}

/** Whether an untyped term can be a value of the type, judging by its outermost form. */
export function canHaveType(term: Term, type: CqlType): boolean {
  if (term.kind === 'constant') return type.scalar?.forms.includes(term.form) === true;
  return term.kind !== 'list' || isSequence(type);
}
