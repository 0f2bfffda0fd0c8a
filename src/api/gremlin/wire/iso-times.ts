/** The ISO 8601 texts of the `java.time` types, as GraphSON has them. */
import { fail } from '../errors.ts';
import { NANOS_PER_MS, type TimeType, type TypedNumber, timeOfNanos } from '../language/typed-number.ts';

export const NANOS_PER_SECOND = 1_000_000_000n;
export const NANOS_PER_DAY = 86_400n * NANOS_PER_SECOND;

const DURATION =
  /^(-?)P(?:(-?\d{1,15})D)?(?:T(?:(-?\d{1,16})H)?(?:(-?\d{1,18})M)?(?:(-?)(\d{1,19})(?:\.(\d{1,9}))?S)?)?$/;
const DATE_TIME = /^(.{10,13}T\d\d:\d\d(?::\d\d)?)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)?$/;

const nanosOfFraction = (digits = ''): bigint => BigInt(digits.padEnd(9, '0'));

/** Whole units, rounded down, and the nanoseconds that remain. */
export function splitNanos({ exact }: TypedNumber, unit: bigint): [whole: bigint, rest: bigint] {
  const nanos = exact?.unscaled ?? 0n;
  const rest = ((nanos % unit) + unit) % unit;
  return [(nanos - rest) / unit, rest];
}

function nanosOfDuration(text: string): bigint | undefined {
  const [match, sign, days = 0, hours = 0, minutes = 0, secondsSign, seconds = 0, fraction] =
    DURATION.exec(text) ?? [];
  if (match === undefined) return undefined;
  const allMinutes = (24n * BigInt(days) + BigInt(hours)) * 60n + BigInt(minutes);
  const rest = BigInt(seconds) * NANOS_PER_SECOND + nanosOfFraction(fraction);
  const nanos = allMinutes * 60n * NANOS_PER_SECOND + (secondsSign === '-' ? -rest : rest);
  return sign === '-' ? -nanos : nanos;
}

function nanosOfDateTime(text: string): bigint | undefined {
  const [, local, fraction, offset = 'Z'] = DATE_TIME.exec(text) ?? [];
  const ms = Date.parse(`${local}${offset}`);
  return local === undefined || Number.isNaN(ms)
    ? undefined
    : BigInt(ms) * NANOS_PER_MS + nanosOfFraction(fraction);
}

export function parseTime(type: TimeType, text: string): TypedNumber {
  const full = `${type === 'LocalTime' ? '1970-01-01T' : ''}${text}${type === 'LocalDate' ? 'T00:00' : ''}`;
  const nanos = type === 'Duration' ? nanosOfDuration(text) : nanosOfDateTime(full);
  return timeOfNanos(type, nanos ?? fail('malformed', `'${text}' is not a valid ${type}.`));
}

/** The day of a time, at midnight UTC. */
export function dayOf(time: TypedNumber): Date {
  const day = new Date(Number(splitNanos(time, NANOS_PER_DAY)[0]) * 86_400_000);
  return Number.isNaN(day.getTime()) ? fail('runtime', `The ${time.type} is out of range.`) : day;
}

const fractionText = (nanos: bigint): string =>
  nanos === 0n
    ? ''
    : `.${String(nanos)
        .padStart(9, '0')
        .replace(/(000)+$/, '')}`;

export function timeText(time: TypedNumber): string {
  if (time.type === 'Duration') {
    const nanos = time.exact?.unscaled ?? 0n;
    const length = nanos < 0n ? -nanos : nanos;
    const seconds = `${length / NANOS_PER_SECOND}${fractionText(length % NANOS_PER_SECOND)}`;
    return `PT${nanos < 0n ? '-' : ''}${seconds}S`;
  }
  const [date = ''] = dayOf(time).toISOString().split('T');
  if (time.type === 'LocalDate') return date;
  const [, nanos] = splitNanos(time, NANOS_PER_DAY);
  const seconds = new Date(Number(nanos / NANOS_PER_MS)).toISOString().slice(11, 19);
  const clock = seconds + fractionText(nanos % NANOS_PER_SECOND);
  return time.type === 'LocalTime' ? clock : `${date}T${clock}${time.type === 'Instant' ? 'Z' : ''}`;
}
