/** Vectors: a fixed number of values of a native type. On the wire they are a custom type. */
import type { Json } from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { type CqlType, partOf, typeName } from './cql-type.ts';

export const DIMENSION_MAX = 16_384;

const MARSHAL = 'org.apache.cassandra.db.marshal';
/** Cassandra's Java class for each type, where it is not simply the capitalized name of the type. */
const CLASSES: Partial<Record<CqlType['kind'], string>> = {
  bigint: 'Long',
  blob: 'Bytes',
  date: 'SimpleDate',
  inet: 'InetAddress',
  int: 'Int32',
  smallint: 'Short',
  text: 'UTF8',
  timeuuid: 'TimeUUID',
  tinyint: 'Byte',
  uuid: 'UUID',
  varint: 'Integer',
};

export function vectorClassOf(type: CqlType): string {
  const { kind } = partOf(type, 0);
  const element = CLASSES[kind] ?? kind.replace(/^./, (letter) => letter.toUpperCase());
  return `${MARSHAL}.VectorType(${MARSHAL}.${element}Type, ${type.dimension})`;
}

/**
 * The size of one element, or undefined if each has a length prefix. Cassandra also writes the prefix for
 * four types of fixed size.
 */
export function elementSizeOf(type: CqlType): number | undefined {
  const { kind, scalar } = partOf(type, 0);
  return ['tinyint', 'smallint', 'date', 'time'].includes(kind) ? undefined : scalar?.size;
}

/** Returns the elements, after checking their number and that none is null or wrongly empty. */
export function vectorOf(type: CqlType, elements: Json[]): Json[] {
  if (elements.length !== type.dimension)
    refuse(`Invalid ${typeName(type)}: expected ${type.dimension} elements, but given ${elements.length}`);
  if (elements.includes(null) || (elementSizeOf(type) !== undefined && elements.includes('')))
    refuse('null and empty values are not supported inside vectors');
  return elements;
}

function sumOf(a: readonly Json[], b: readonly Json[], term: (x: number, y: number) => number): number {
  let sum = 0;
  for (let index = 0; index < a.length; index++) sum += term(Number(a[index]), Number(b[index]));
  return sum;
}

const dot = (a: readonly Json[], b: readonly Json[]) => sumOf(a, b, (x, y) => x * y);

export type Similarity = (a: readonly Json[], b: readonly Json[]) => number;

/** Higher is nearer. The cosine of a vector of zeros is NaN. */
export const SIMILARITIES: ReadonlyMap<string, Similarity> = new Map<string, Similarity>([
  ['cosine', (a, b) => (1 + dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b))) / 2],
  ['dot_product', (a, b) => (1 + dot(a, b)) / 2],
  ['euclidean', (a, b) => 1 / (1 + sumOf(a, b, (x, y) => (x - y) ** 2))],
]);

export const isFloatVector = (type: CqlType): boolean =>
  type.kind === 'vector' && partOf(type, 0).kind === 'float';
