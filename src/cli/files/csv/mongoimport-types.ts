/** The headings of `mongoimport --columnsHaveTypes`, such as `zip.string()`. */
import { type Json, parseExact } from '../../../base/index.ts';
import { CommandError } from '../../terminal.ts';
import { DECIMAL } from '../graph-rows.ts';
import { base64Of, doubleText } from '../mongodump/bson-documents.ts';
import { RowError } from '../text-file.ts';
import type { CellReader } from './csv-dialect.ts';
import { dateParser } from './date-layouts.ts';

/** Its groups are the field, the type and the type's argument. */
export const TYPED_HEADING =
  /^(.+)\.(auto|binary|boolean|date(?:_go|_ms|_oracle)?|decimal|double|int32|int64|string)\((.*)\)$/i;

/** Undefined for text that is no value of the type. */
type Parser = (text: string) => Json | undefined;

const NOT_FINITE = /^(nan|[+-]?inf(inity)?)$/i;
const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** Undefined unless the text is an integer of this many bits. */
export function integerIn(text: string, bits: number): string | undefined {
  const fits = /^[+-]?\d+$/.test(text) && BigInt.asIntN(bits, BigInt(text)) === BigInt(text);
  return fits ? String(BigInt(text)) : undefined;
}

const binary = (base64: string): Json => ({ $binary: { base64, subType: '00' } });
const binaryOf = (bytes: string[] | null, radix: number): Json =>
  binary(base64Of(Uint8Array.from(bytes ?? [], (byte) => Number.parseInt(byte, radix))));
const bitsOf = (digit: string) => (digit === '=' ? '' : BASE32.indexOf(digit).toString(2).padStart(5, '0'));

const PARSERS: Readonly<Record<string, Parser>> = {
  'boolean()': (text) => (/^(true|false|[01])$/i.test(text) ? /^[t1]/i.test(text) : undefined),
  'int32()': (text) => integerIn(text, 32) && Number(text),
  'int64()': (text) => integerIn(text, 64) && { $numberLong: String(BigInt(text)) },
  'double()': (text) => {
    if (NOT_FINITE.test(text)) return { $numberDouble: text };
    return DECIMAL.test(text) ? parseExact(doubleText(Number(text))) : undefined;
  },
  'decimal()': (text) => (DECIMAL.test(text) || NOT_FINITE.test(text) ? { $numberDecimal: text } : undefined),
  'binary(base64)': (text) => (/^[A-Za-z\d+/]+=*$/.test(text) ? binary(text) : undefined),
  'binary(hex)': (text) => (/^([\da-f]{2})+$/i.test(text) ? binaryOf(text.match(/../g), 16) : undefined),
  'binary(base32)': (text) =>
    /^[A-Z2-7]+=*$/.test(text) ? binaryOf(text.replace(/./g, bitsOf).match(/.{8}/g), 2) : undefined,
};

/** Undefined if the heading leaves the type open. @throws CommandError for an unknown argument. */
export function typedReader(heading: string): CellReader | undefined {
  const [, , spelled = 'auto', argument = ''] = TYPED_HEADING.exec(heading) ?? [];
  const type = spelled.toLowerCase();
  if (type === 'auto') return undefined;
  if (type === 'string') return ({ text }) => text;
  if (type.startsWith('date')) {
    const notation = type === 'date_ms' ? 'ms' : type === 'date_oracle' ? 'oracle' : 'go';
    const parseDate = dateParser(notation, argument.replace(/\\(.)/g, '$1'));
    return ({ text }) => (text === '' ? undefined : { $date: parseDate(text) });
  }
  const parse = PARSERS[`${type}(${argument.toLowerCase()})`];
  if (parse === undefined) throw new CommandError(`the heading '${heading}' names no type of mongoimport`);
  return ({ text }) => {
    if (text === '') return undefined;
    const value = parse(text);
    if (value === undefined) throw new RowError(`'${text}' does not fit the column ${heading}`);
    return value;
  };
}
