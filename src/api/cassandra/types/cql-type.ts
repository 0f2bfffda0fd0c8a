import { SCALARS } from './native.ts';
import type { Scalar } from './scalar.ts';

export type NativeName = keyof typeof SCALARS;

/** A resolved CQL type. */
export interface CqlType {
  readonly kind: NativeName | 'list' | 'set' | 'map' | 'tuple' | 'udt' | 'vector';
  /** Set for native types. */
  readonly scalar?: Scalar;
  /** The types of the elements, of key and value, or of the fields. */
  readonly parts: readonly CqlType[];
  /** A collection or user-defined type that is not frozen. */
  readonly isMultiCell?: boolean;
  /** The number of a vector's elements. */
  readonly dimension?: number;
  readonly udt?: { readonly keyspace: string; readonly name: string; readonly fields: readonly string[] };
}

export const TYPES = Object.fromEntries(
  Object.entries(SCALARS).map(([kind, scalar]): [string, CqlType] => [
    kind,
    { kind: kind as NativeName, scalar, parts: [] },
  ]),
) as Record<NativeName, CqlType>;

export function nativeType(name: string): CqlType | undefined {
  if (name === 'varchar') return TYPES.text;
  return Object.hasOwn(TYPES, name) ? TYPES[name as NativeName] : undefined;
}

/** A negative index counts from the end: part -1 of any collection is the type of its values. */
export function partOf(type: CqlType, index: number): CqlType {
  return type.parts.at(index) as CqlType;
}

export function isCollection({ kind }: CqlType): boolean {
  return kind === 'list' || kind === 'set' || kind === 'map';
}

/** Whether all elements of a value have one type. */
export const isSequence = (type: CqlType): boolean => isCollection(type) || type.kind === 'vector';

/** The type as errors name it. */
export function typeName({ kind, scalar, parts, udt, dimension, isMultiCell }: CqlType): string {
  if (scalar) return kind;
  const text =
    udt?.name ?? `${kind}<${[...parts.map(typeName), ...(dimension ? [dimension] : [])].join(', ')}>`;
  return isMultiCell || dimension ? text : `frozen<${text}>`;
}

export function isNumeric({ scalar }: CqlType): boolean {
  return scalar?.forms.includes('integer') === true && !scalar.forms.includes('string');
}

/** Whether the type, or any type nested in it, passes the test. */
export function containsType(type: CqlType, test: (part: CqlType) => boolean): boolean {
  return test(type) || type.parts.some((part) => containsType(part, test));
}

export function hasDuration(type: CqlType): boolean {
  return containsType(type, ({ kind }) => kind === 'duration');
}

const WIDENINGS: Partial<Record<CqlType['kind'], readonly string[]>> = {
  ascii: ['text'],
  timeuuid: ['uuid'],
  timestamp: ['bigint', 'varint'],
  counter: ['bigint'],
  int: ['varint'],
  bigint: ['timestamp', 'counter', 'varint'],
};

/** Whether the bytes of a value of `from` can be read as `to`. */
export function isCompatible(from: CqlType, to: CqlType): boolean {
  if (to.kind === 'blob' || isAssignable(from, to)) return true;
  return (from.kind === 'int' && to.kind === 'date') || (from.kind === 'bigint' && to.kind === 'time');
}

/** Whether every value of `from` is also a value of `to`. */
export function isAssignable(from: CqlType, to: CqlType): boolean {
  if (from.kind !== to.kind) return WIDENINGS[from.kind]?.includes(to.kind) === true;
  return (
    from.dimension === to.dimension &&
    from.parts.length === to.parts.length &&
    from.parts.every((part, index) => isAssignable(part, partOf(to, index)))
  );
}
