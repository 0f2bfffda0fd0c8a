/** Dates are instants. An item stores one as epoch milliseconds, so a date equals that number. */
import { fail } from '../errors.ts';
import { plainValue, textOf, type Value } from './values.ts';

const TIME = String.raw`T(\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?`;
const OFFSET = String.raw`Z|([+-])(0\d|1[0-8])(?::?([0-5]\d))?`;
const ISO_8601 = new RegExp(String.raw`^(\d{4})-(\d\d)(?:-(\d\d)(?:${TIME}(?:${OFFSET})?)?)?$`);

/** Without an offset, the time is UTC. NaN for other text, and for a day or time that does not exist. */
function parseMs(text: string): number {
  const [
    ,
    year,
    month,
    day = '01',
    hour = '00',
    minute = '00',
    second = '00',
    fraction = '',
    sign,
    ...offset
  ] = ISO_8601.exec(text) ?? [];
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}Z`;
  const ms = year === undefined ? Number.NaN : Date.parse(local);
  if (Number.isNaN(ms) || new Date(ms).toISOString() !== local) return Number.NaN;
  const [hours = 0, minutes = 0] = offset.map((part) => Number(part ?? 0));
  return ms + (sign === '-' ? 1 : -1) * (60 * hours + minutes) * 60_000;
}

/** Converts a date, or a whole number of epoch milliseconds, to a `Date`. */
export function dateOf(value: Value): Date {
  const ms = plainValue(value);
  const date = new Date(Number.isInteger(ms) ? Number(ms) : Number.NaN);
  return Number.isNaN(date.getTime()) ? fail('runtime', `'${textOf(value)}' is not a date.`) : date;
}

/** Like `dateOf`, but also parses ISO 8601 text. */
export function parseDate(value: Value): Date {
  if (typeof value !== 'string') return dateOf(value);
  const ms = parseMs(value);
  return Number.isNaN(ms) ? fail('runtime', `'${value}' is not an ISO 8601 date.`) : new Date(ms);
}
