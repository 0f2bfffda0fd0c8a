/** A workbook's number keeps its full value. Its format decides only dates, durations and leading zeros. */
import {
  format,
  getFormatInfo,
  isValidFormat,
  TOKEN_DURATION,
  TOKEN_EXP,
  TOKEN_GROUP,
  TOKEN_HASH,
  TOKEN_PERCENT,
  TOKEN_POINT,
  TOKEN_SCALE,
  TOKEN_ZERO,
  tokenize,
} from 'numfmt';
import type { Cell } from './csv/csv-records.ts';

const DAY_MS = 86_400_000;
const DAY_ZERO_MS = { 1900: Date.UTC(1899, 11, 30), 1904: Date.UTC(1904, 0, 1) };
/** The 1900 system counts a 29 February 1900, so the days before it lie one later. */
const FALSE_LEAP_DAY = 60;

export type DateSystem = keyof typeof DAY_ZERO_MS;

/** A format of the same kind as the one that a workbook names only by its number (ECMA-376, 18.8.30). */
export function builtInFormat(id: number): string {
  if (id === 46 || id === 79) return '[h]:mm:ss';
  if ([18, 19, 20, 21, 32, 33, 45, 47, 75, 76, 78, 80].includes(id)) return 'h:mm:ss';
  const isIn = (from: number, to: number) => id >= from && id <= to;
  return isIn(14, 22) || isIn(27, 36) || isIn(50, 58) || isIn(71, 81) ? 'yyyy-mm-dd' : 'General';
}

export const plainNumber = (value: number): Cell => ({ text: String(value), isQuoted: false, number: value });
const asText = (text: string): Cell => ({ text, isQuoted: true });

/** Makes the function that gives the cell for a number in this format. */
export function numberReader(pattern: string, system: DateSystem): (value: number) => Cell {
  if (!isValidFormat(pattern)) return plainNumber;
  const tokens: string[] = tokenize(pattern).map(({ type }) => type);
  const { type, isDate } = getFormatInfo(pattern);
  if (tokens.includes(TOKEN_DURATION)) return (days) => asText(durationText(days));
  if (isDate)
    return (days) => {
      // A sum of hours often keeps the format of a time of day.
      const isTime = type === 'time' ? days < FALSE_LEAP_DAY : system === 1900 && days >= 0 && days < 1;
      const text = isTime ? durationText(days) : dateText(days, system);
      return text === undefined ? plainNumber(days) : asText(text);
    };
  const isCode =
    tokens.some((one, at) => one === TOKEN_ZERO && tokens[at + 1] === one) &&
    ![TOKEN_POINT, TOKEN_PERCENT, TOKEN_EXP, TOKEN_GROUP, TOKEN_SCALE].some((one) => tokens.includes(one)) &&
    !tokens.includes(TOKEN_HASH);
  if (!isCode) return plainNumber;
  return (value) =>
    Number.isSafeInteger(value) && value >= 0
      ? asText(format(pattern, value, { nbsp: false }).trim())
      : plainNumber(value);
}

/** A fraction of a day can be a millisecond off the second that was typed. */
function millisecondsOf(days: number): number {
  const ms = Math.round(days * DAY_MS);
  const rounded = Math.round(ms / 1000) * 1000;
  return Math.abs(rounded - days * DAY_MS) < 0.9 ? rounded : ms;
}

function durationText(days: number): string {
  const ms = millisecondsOf(Math.abs(days));
  const hours = String(Math.floor(ms / 3_600_000)).padStart(2, '0');
  const rest = new Date(ms % 3_600_000 || 0).toISOString().slice(13, -1).replace('.000', '');
  return `${days < 0 ? '-' : ''}${hours}${rest}`;
}

function dateText(days: number, system: DateSystem): string | undefined {
  const shift = system === 1900 && days >= 1 && days < FALSE_LEAP_DAY ? 1 : 0;
  const iso: string | null = new Date(DAY_ZERO_MS[system] + millisecondsOf(days + shift)).toJSON();
  return iso === null ? undefined : shortDate(iso);
}

/** A workbook's dates have no time zone, so their text gets none. */
export function shortDate(iso: string): string {
  return iso.replace(/(\.0+)?Z?$/, '').replace(/T00:00:00$/, '');
}
