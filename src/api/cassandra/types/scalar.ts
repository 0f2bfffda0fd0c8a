import type { Json } from '../../../base/index.ts';
import type { Writer } from './bytes.ts';

/** The lexical forms of CQL constants. */
export type ConstantForm = 'string' | 'integer' | 'float' | 'boolean' | 'uuid' | 'hex' | 'duration';

/** A native CQL type. A value has one JSON form, both in memory and in the stored item. */
export interface Scalar<Value extends Json = Json> {
  /** The protocol's type id. */
  readonly id: number;
  /** The length of the serialized value, if it is fixed. */
  readonly size?: number;
  readonly forms: readonly ConstantForm[];
  /** Added to the error when `parse` fails. */
  readonly advice?: string;
  /** Undefined if the text is no value of this type; likewise for `read`. */
  parse(text: string): Value | undefined;
  read(bytes: Buffer): Value | undefined;
  write(out: Writer, value: Value): void;
  /** Hex digits that sort as the values do. No key is a prefix of another. */
  sortKey(value: Value): string;
  /** The default is `String`. */
  format?(value: Value): string;
}

/** Reverses the order of sort keys. */
export function invertKey(key: string): string {
  let inverted = '';
  for (const digit of key) inverted += (15 - Number.parseInt(digit, 16)).toString(16);
  return inverted;
}

export function hexOf(value: number | bigint, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}
