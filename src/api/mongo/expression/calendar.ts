/** Time zones and calendar arithmetic. A "wall" date is a `Date` whose UTC fields show local time. */
import { DateTime, fail, type MaybeValue, ObjectId, show, Timestamp, typeName } from '../bson/index.ts';
import { entryOf, needString } from './operator.ts';

/** Gives the offset from UTC, in milliseconds, at an instant. */
export type Zone = (ms: number) => number;

const DAY_MS = 86_400_000;
const UNIT_MS: Readonly<Record<string, number>> = {
  millisecond: 1,
  second: 1000,
  minute: 60_000,
  hour: 3_600_000,
  day: DAY_MS,
  week: 7 * DAY_MS,
};
const UNIT_MONTHS: Readonly<Record<string, number>> = { month: 1, quarter: 3, year: 12 };
export const UTC: Zone = () => 0;
/** A cache that needs no eviction: the number of time zones is bounded. */
const namedZones = new Map<string, Zone>();

function offsetOf(text: string): number | undefined {
  const [, sign, hours, minutes = 0, seconds = 0] =
    /^([+-])(\d\d)(?::?(\d\d)(?::(\d\d))?)?$/.exec(text) ?? [];
  if (sign === undefined) return undefined;
  return (sign === '-' ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
}

/** The zone with an IANA name or an offset such as `+05:30`; undefined if there is none. */
export function findZone(name: string): Zone | undefined {
  const offset = /^(z|utc|gmt)$/i.test(name) ? 0 : offsetOf(name);
  if (offset !== undefined) return () => offset;
  const timeZone = name.toLowerCase();
  if (!namedZones.has(timeZone)) {
    try {
      const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
      namedZones.set(timeZone, (ms) => offsetOf(format.format(inRange(ms)).split('GMT')[1] ?? '') ?? 0);
    } catch {
      return undefined;
    }
  }
  return namedZones.get(timeZone);
}

/** The zone that a `timezone` operand names. */
export function zoneOf(value: MaybeValue): Zone {
  if (value === undefined) return UTC;
  return (
    findZone(needString(value, 'timezone', 40517)) ??
    fail(40485, `unrecognized time zone identifier: ${show(value)}`)
  );
}

function inRange(ms: number): number {
  return Math.abs(ms) <= 8.64e15
    ? ms
    : fail('Overflow', 'Date operators take dates within 270,000 years of 1970');
}

/** The time of a date, a timestamp or an ObjectId. */
export function instantOf(value: MaybeValue): number {
  if (value instanceof DateTime) return value.ms;
  if (value instanceof Timestamp) return value.t * 1000;
  // MongoDB reads the seconds of an ObjectId as a signed number.
  if (value instanceof ObjectId) return (Number.parseInt(value.hex.slice(0, 8), 16) | 0) * 1000;
  return fail(16006, `can't convert from BSON type ${typeName(value)} to Date`);
}

export const wallOf = (ms: number, zone: Zone): Date => new Date(inRange(ms + zone(ms)));

/** The instant of a local time: the earlier if there are two, and past the gap if there is none. */
export function fromWall(wallMs: number, zone: Zone): number {
  const [before, after] = [zone(wallMs - DAY_MS), zone(wallMs + DAY_MS)];
  const isAfter = zone(wallMs - before) !== before && zone(wallMs - after) === after;
  return inRange(wallMs - (isAfter ? after : before));
}

/** Midnight of a day; months and days count from 1 and carry over. */
export const startOfDay = (year: number, month: number, day: number): number =>
  new Date(0).setUTCFullYear(year, month - 1, day);
const isoWeekday = (wall: Date): number => wall.getUTCDay() || 7;
const dayOfYear = (wall: Date): number =>
  Math.floor((wall.getTime() - startOfDay(wall.getUTCFullYear(), 1, 0)) / DAY_MS);
const thursdayOf = (wall: Date): Date => new Date(wall.getTime() + (4 - isoWeekday(wall)) * DAY_MS);

export const DATE_PARTS = {
  year: (wall) => wall.getUTCFullYear(),
  month: (wall) => wall.getUTCMonth() + 1,
  dayOfMonth: (wall) => wall.getUTCDate(),
  hour: (wall) => wall.getUTCHours(),
  minute: (wall) => wall.getUTCMinutes(),
  second: (wall) => wall.getUTCSeconds(),
  millisecond: (wall) => wall.getUTCMilliseconds(),
  dayOfYear,
  dayOfWeek: (wall) => wall.getUTCDay() + 1,
  week: (wall) => Math.floor((dayOfYear(wall) + 6 - wall.getUTCDay()) / 7),
  isoDayOfWeek: isoWeekday,
  isoWeek: (wall) => Math.ceil(dayOfYear(thursdayOf(wall)) / 7),
  isoWeekYear: (wall) => thursdayOf(wall).getUTCFullYear(),
} satisfies Record<string, (wall: Date) => number>;

export type DatePart = keyof typeof DATE_PARTS;
export type DateParts = Partial<Record<DatePart, number>>;

/** The local time that the parts add up to. */
export function joinParts(parts: DateParts): number {
  const { year = 1970, month = 1, dayOfMonth = 1, isoWeekYear, isoWeek = 1, isoDayOfWeek = 1 } = parts;
  const { hour = 0, minute = 0, second = 0, millisecond = 0 } = parts;
  const time = ((hour * 60 + minute) * 60 + second) * 1000 + millisecond;
  if (isoWeekYear === undefined) return startOfDay(year, month, dayOfMonth) + time;
  const firstThursday = thursdayOf(new Date(startOfDay(isoWeekYear, 1, 4))).getTime();
  return firstThursday + ((isoWeek - 1) * 7 + isoDayOfWeek - 4) * DAY_MS + time;
}

/** Checks the name of a time unit. */
export function unitOf(value: MaybeValue): string {
  const unit = needString(value, 'unit', 5439013);
  return entryOf(UNIT_MS, unit) || entryOf(UNIT_MONTHS, unit)
    ? unit
    : fail('FailedToParse', `unknown time unit value: ${unit}`);
}

/** Adds units. Days and longer units keep the local time of day. */
export function addUnits(ms: number, unit: string, amount: number, zone: Zone): number {
  const length = UNIT_MS[unit];
  if (length !== undefined)
    return length < DAY_MS ? inRange(ms + amount * length) : fromWall(ms + zone(ms) + amount * length, zone);
  const wall = wallOf(ms, zone);
  const month = wall.getUTCMonth() + amount * (UNIT_MONTHS[unit] as number);
  const lastDay = new Date(startOfDay(wall.getUTCFullYear(), month + 2, 0)).getUTCDate();
  return fromWall(wall.setUTCMonth(month, Math.min(wall.getUTCDate(), lastDay)), zone);
}

/** Numbers the periods of a unit from the start of the year 2000, and finds where a period starts. */
export function periodsOf(
  unit: string,
  zone: Zone,
  firstWeekday: number,
): { numberOf(ms: number): number; startOf(period: number): number } {
  const length = UNIT_MS[unit];
  if (length === undefined) {
    const months = UNIT_MONTHS[unit] as number;
    return {
      numberOf(ms) {
        const wall = wallOf(ms, zone);
        return Math.floor(((wall.getUTCFullYear() - 2000) * 12 + wall.getUTCMonth()) / months);
      },
      startOf: (period) => fromWall(startOfDay(2000, 1 + period * months, 1), zone),
    };
  }
  // 1 January 2000 was a Saturday.
  const origin = startOfDay(2000, 1, unit === 'week' ? 1 + ((firstWeekday + 1) % 7) : 1);
  const clock: Zone = length < DAY_MS ? () => zone(origin) : zone;
  return {
    numberOf: (ms) => Math.floor((ms + clock(ms) - origin) / length),
    startOf: (period) => fromWall(origin + period * length, clock),
  };
}
