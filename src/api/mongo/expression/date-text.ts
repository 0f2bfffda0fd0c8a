import { DateTime, fail, show } from '../bson/index.ts';
import {
  DATE_PARTS,
  type DatePart,
  type DateParts,
  findZone,
  fromWall,
  joinParts,
  startOfDay,
  UTC,
  wallOf,
  type Zone,
} from './calendar.ts';
import { entryOf } from './operator.ts';

export const ISO_FORMAT = '%Y-%m-%dT%H:%M:%S.%LZ';
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
);
const DATE_TEXT_MAX = 200;

/** The numeric format specifiers: the part, its digits, and its range. */
const SPECIFIERS: Readonly<Record<string, readonly [DatePart, number, number, number]>> = {
  Y: ['year', 4, 0, 9999],
  m: ['month', 2, 1, 12],
  d: ['dayOfMonth', 2, 1, 31],
  H: ['hour', 2, 0, 24],
  M: ['minute', 2, 0, 59],
  S: ['second', 2, 0, 60],
  L: ['millisecond', 3, 0, 999],
  j: ['dayOfYear', 3, 0, 365],
  w: ['dayOfWeek', 1, 1, 7],
  U: ['week', 2, 0, 53],
  G: ['isoWeekYear', 4, 0, 9999],
  V: ['isoWeek', 2, 1, 53],
  u: ['isoDayOfWeek', 1, 1, 7],
};

/** Refuses a format with an unknown specifier. */
export function checkFormat(format: string, isForParsing: boolean): string {
  const known = `YmdHMSLjGVuzZbB%${isForParsing ? '' : 'wU'}`;
  for (const [, letter] of format.matchAll(/%(.?)/gs)) {
    if (!letter) fail(18535, "Unmatched '%' at end of format string");
    if (!known.includes(letter)) fail(18536, `Invalid format character '%${letter}' in format string`);
  }
  return format;
}

const padded = (number: number, digits: number): string => `${Math.trunc(number)}`.padStart(digits, '0');

const refuseYear = (): never =>
  fail(18537, 'Could not convert date to string: the year is outside 0 to 9999');

/** Writes an instant in a checked format. */
export function formatDate(ms: number, format: string, zone: Zone): string {
  if (Number.isNaN(new Date(ms).getTime())) refuseYear();
  const wall = wallOf(ms, zone);
  const minutes = Math.trunc((wall.getTime() - ms) / 60_000);
  return format.replace(/%(.)/g, (_, letter: string) => {
    if (letter === 'Z') return `${minutes}`;
    if (letter === 'z')
      return (
        (minutes < 0 ? '-' : '+') + padded(Math.abs(minutes) / 60, 2) + padded(Math.abs(minutes) % 60, 2)
      );
    if (letter === 'b' || letter === 'B')
      return (MONTHS[wall.getUTCMonth()] as string).slice(0, letter === 'b' ? 3 : undefined);
    const specifier = SPECIFIERS[letter];
    if (specifier === undefined) return letter;
    const number = DATE_PARTS[specifier[0]](wall);
    if (number < 0 || number > 9999) refuseYear();
    return padded(number, specifier[1]);
  });
}

/** Tried in turn when no format is given. `%f` is a fraction of a second, `%p` is AM or PM. */
const USUAL_FORMATS = [
  '%Y-%m-%d',
  '%m/%d/%Y',
  '%Y/%m/%d',
  '%d-%m-%Y',
  '%d.%m.%Y',
  '%B %d %Y',
  '%d %B %Y',
  '%d-%B-%Y',
  '%Y-%m',
  '%Y-%B-%d',
  '%B %Y',
  '%Y.%j',
  '%G-W%V-%u',
  '%G-W%V',
].flatMap((day) =>
  ['T%H:%M:%S.%f', 'T%H:%M:%S', '', 'T%H:%M', 'T%H:%M:%S%p', 'T%H:%M%p', 'T%H%p'].flatMap((time) => [
    `${day}${time}%z`,
    day + time,
  ]),
);
/** Other spellings, and how each turns into one of the usual formats. They apply in turn. */
const RESPELLINGS: readonly (readonly [RegExp, string])[] = [
  [/^(mon|tue|wed|thu|fri|sat|sun)[a-z]*,? |,|(?<=\d)(st|nd|rd|th)\b/gi, ''],
  [/\s+/g, ' '],
  // C's `ctime` and the `date` command.
  [/^([a-z]+ \d\d?) (\d\d?:\S+(?: \S+)?) (\d{4})$/i, '$1 $3 $2'],
  // The common log format of web servers.
  [/^(\d\d?)\/([a-z]{3})\/(\d{4}):(?=\S+ \S)/i, '$1 $2 $3 '],
  // Exif.
  [/^(\d{4}):(\d\d):(\d\d)(?= )/, '$1-$2-$3'],
  [/^(\d\d?:\S+) (.+)$/, '$2 $1'],
  [/^(\d{8})T?(\d\d)(\d\d)(\d\d)(?!\d)/, '$1T$2:$3:$4'],
  [/^(\d{4})(\d\d)(\d\d)(?!\d)/, '$1-$2-$3'],
  [/^(\d{4})W(\d\d)(\d)/, '$1-W$2-$3'],
  // A year of two digits lies between 1970 and 2069.
  [/(?<=^\d\d?(?:\/\d\d?\/|[ -][a-z]+[ -]))(?=[0-6]\d(?: |$))/i, '20'],
  [/(?<=^\d\d?(?:\/\d\d?\/|[ -][a-z]+[ -]))(?=[7-9]\d(?: |$))/i, '19'],
  [/ (?=\d\d?(:| ?[ap]m))/i, 'T'],
];
const ABBREVIATIONS: Readonly<Record<string, string>> = {
  EST: '-05',
  EDT: '-04',
  CST: '-06',
  CDT: '-05',
  MST: '-07',
  MDT: '-06',
  PST: '-08',
  PDT: '-07',
  CET: '+01',
  CEST: '+02',
  BST: '+01',
};
const FORMS: Readonly<Record<string, RegExp>> = {
  z: /^ ?((GMT)?[+-][\d:]+|[a-z_/]+)/i,
  Z: /^[+-]?\d+/,
  b: /^[a-z]+/i,
  B: /^[a-z]+/i,
  p: /^ ?[ap]m/i,
  Y: /^\d{4}/,
};

type Reading = DateParts & { zone?: Zone | undefined };

/** Parses one field of a date into `into`; false if its text is not valid. */
function readField(into: Reading, letter: string, text: string): boolean {
  const specifier = SPECIFIERS[letter];
  if (letter === 'f' || letter === 'L') into.millisecond = Number(text.padEnd(3, '0').slice(0, 3));
  else if (letter === 'p') into.hour = ((into.hour ?? 0) % 12) + (/p/i.test(text) ? 12 : 0);
  else if (letter === 'Z') into.zone = () => Number(text) * 60_000;
  else if (letter === 'z') {
    const name = text
      .trim()
      .replace(/^GMT(?=.)/, '')
      .replace(/^[+-](?=\d(:|$))/, '$&0');
    into.zone = findZone(entryOf(ABBREVIATIONS, name.toUpperCase()) ?? name);
    return into.zone !== undefined;
  } else if (specifier) {
    into[specifier[0]] = Number(text);
    return Number(text) >= specifier[2] && Number(text) <= specifier[3];
  } else {
    into.month =
      1 + MONTHS.findIndex((month) => text.length >= 3 && month.toLowerCase().startsWith(text.toLowerCase()));
    return into.month > 0;
  }
  return true;
}

function readDate(text: string, format: string): Reading | undefined {
  const reading: Reading = {};
  let rest = text;
  for (const [token, letter] of format.matchAll(/%([^%])|%%|./gs)) {
    const field = letter
      ? (FORMS[letter] ?? /^\d+/).exec(rest)?.[0].slice(0, SPECIFIERS[letter]?.[1])
      : token[0];
    if (!field || !(letter ? readField(reading, letter, field) : rest.startsWith(field))) return undefined;
    rest = rest.slice(field.length);
  }
  return rest === '' ? reading : undefined;
}

function readUsualDate(text: string): Reading | undefined {
  const trimmed = text.replaceAll('\0', ' ').trim();
  // ISO 8601 gives a sign to a year outside 0 to 9999.
  const [signedYear] = /^[+-]\d{4,6}(?=-\d\d-\d\d)/.exec(trimmed) ?? [];
  if (signedYear !== undefined) {
    const reading = readUsualDate(`0000${trimmed.slice(signedYear.length)}`);
    return reading && { ...reading, year: Number(signedYear) };
  }
  const plain = RESPELLINGS.reduce((rest, [form, usual]) => rest.replace(form, usual), trimmed);
  for (const format of USUAL_FORMATS) {
    const reading = readDate(plain, format);
    if (reading === undefined) continue;
    // Here the days of the year count from 1, and in a format from 0.
    if (reading.dayOfYear !== undefined) return { ...reading, dayOfYear: reading.dayOfYear - 1 };
    return reading.isoWeek === undefined ? { dayOfMonth: 1, ...reading } : reading;
  }
  return undefined;
}

/** Reads a date in a checked format, or in one of the usual ones. */
export function parseDate(text: string, format?: string, zone?: Zone): DateTime {
  const refuse = (why: string): never =>
    fail('ConversionFailure', `Error parsing date string ${show(text)}: ${why}`);
  if (text.length > DATE_TEXT_MAX) refuse('it is too long');
  if (format === undefined && /^@-?\d{1,12}$/.test(text)) return new DateTime(1000 * Number(text.slice(1)));
  const reading =
    (format === undefined ? readUsualDate(text) : readDate(text, format)) ??
    refuse('it does not fit the format');
  if (reading.zone && zone) refuse('it names a time zone, and so does the timezone argument');
  const { year, month, dayOfMonth, dayOfYear, isoWeekYear, isoWeek, isoDayOfWeek } = reading;
  if ((isoWeekYear ?? isoWeek ?? isoDayOfWeek) !== undefined) {
    if (isoWeekYear === undefined || (year ?? month ?? dayOfMonth) !== undefined)
      refuse('it mixes ISO week dates and calendar dates');
  } else if (year !== undefined && dayOfYear !== undefined)
    Object.assign(reading, { month: 1, dayOfMonth: dayOfYear + 1 });
  else if (year === undefined || month === undefined || dayOfMonth === undefined) refuse('it is incomplete');
  else if (startOfDay(year, month, dayOfMonth) >= startOfDay(year, month + 1, 1))
    refuse('the month has no such day');
  return new DateTime(fromWall(joinParts(reading), reading.zone ?? zone ?? UTC));
}
