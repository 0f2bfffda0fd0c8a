/** Timestamps are Unix milliseconds, dates Unix days, and times nanoseconds since midnight. */
import { jsonInteger } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import { Reader } from './bytes.ts';
import { fixedInteger, type Numeric } from './numbers.ts';
import { hexOf, type Scalar } from './scalar.ts';
import { instantIn } from './time-zones.ts';

export const DAY_MS = 86_400_000;
const EPOCH_DAY = 2 ** 31;
const long = fixedInteger(0x02, 8);
const LOCAL_TIME = /([-+]?\d{4,6}-\d\d?-\d\d?)(?:[ T](\d\d?:\d\d?)(:\d\d?(?:\.\d+)?)?)?/;
const OFFSET = / ?(?:Z|UTC|GMT)?(?:([-+])(\d\d):?(\d\d)?)?/;
const ZONE_NAME = / ([A-Z][\w/+-]{1,40})/;
const TIMESTAMP = new RegExp(`^${LOCAL_TIME.source}(?:${OFFSET.source}|${ZONE_NAME.source})$`);

function parseDay(text: string): number | undefined {
  const [, year = Number.NaN, month = 0, day] =
    /^([-+]?\d{1,6})-(\d\d?)-(\d\d?)$/.exec(text)?.map(Number) ?? [];
  const midnight = new Date(0);
  midnight.setUTCFullYear(year, month - 1, day);
  return midnight.getUTCMonth() === month - 1 ? midnight.getTime() / DAY_MS : undefined;
}

function parseClock(text: string): number | undefined {
  const match = /^([01]?\d|2[0-3]):([0-5]?\d):([0-5]?\d)(?:\.(\d{1,9}))?$/.exec(text);
  if (match === null) return undefined;
  const [, hours, minutes, seconds, fraction = ''] = match;
  return (
    (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)) * 1e9 + Number(fraction.padEnd(9, '0'))
  );
}

/** Null outside the range of JavaScript dates. */
const isoText = (ms: Numeric): string | null => new Date(Number(ms)).toJSON();

export const timestamp: Scalar<Numeric> = {
  ...long,
  id: 0x0b,
  forms: ['integer', 'string'],
  parse(text) {
    if (text === '') return text;
    const match = TIMESTAMP.exec(text);
    if (match === null) return long.parse(text);
    const [, dayText = '', clock = '0:0', seconds = ':0', sign, hours = 0, minutes = 0, zone] = match;
    const [day, nanoseconds] = [parseDay(dayText), parseClock(clock + seconds)];
    if (day === undefined || nanoseconds === undefined) return undefined;
    const offsetMs = (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes));
    const localMs = day * DAY_MS + Math.floor(nanoseconds / 1e6);
    return zone === undefined ? localMs - offsetMs : instantIn(zone, localMs);
  },
  format: (value) => isoText(value)?.replace('T', ' ') ?? String(value),
};

export const date: Scalar<number> = {
  id: 0x11,
  advice: 'Expected yyyy-mm-dd or an unsigned int',
  size: 4,
  forms: ['integer', 'string'],
  parse: (text) => (/^\d+$/.test(text) && Number(text) < 2 ** 32 ? Number(text) - EPOCH_DAY : parseDay(text)),
  read: (bytes) => bytes.readUInt32BE() - EPOCH_DAY,
  write: (out, value) => out.int(value + EPOCH_DAY),
  sortKey: (value) => hexOf(value + EPOCH_DAY, 8),
  format: (value) => isoText(value * DAY_MS)?.split('T')[0] ?? String(value + EPOCH_DAY),
};

const withinDay = (value: Numeric | undefined) =>
  typeof value === 'number' && value >= 0 && value < DAY_MS * 1e6 ? value : undefined;

export const time: Scalar<Numeric> = {
  ...long,
  id: 0x12,
  forms: ['integer', 'string'],
  parse: (text) => parseClock(text) ?? withinDay(long.parse(text)),
  read: (bytes) => withinDay(long.read(bytes)),
  format: (value) =>
    `${isoText(Number(value) / 1e6)?.slice(11, 20)}${String(Number(value) % 1e9).padStart(9, '0')}`,
};

/** For each unit: the component that it adds to (0 months, 1 days, 2 nanoseconds), and how much. */
const UNITS = new Map<string, [number, bigint]>([
  ['y', [0, 12n]],
  ['mo', [0, 1n]],
  ['d', [1, 1n]],
  ['w', [1, 7n]],
  ['h', [2, 3_600_000_000_000n]],
  ['m', [2, 60_000_000_000n]],
  ['s', [2, 1_000_000_000n]],
  ['ms', [2, 1_000_000n]],
  ['us', [2, 1000n]],
  ['µs', [2, 1000n]],
  ['ns', [2, 1n]],
]);

/** Rewrites both ISO 8601 forms of a duration with CQL's units. */
function withUnits(text: string): string {
  if (!text.startsWith('p')) return text;
  const designated = text.replace(/^p(\d+)-(\d+)-(\d+)t(\d+):(\d+):(\d+)$/, 'p$1y$2m$3dt$4h$5m$6s');
  const [days = '', clock = ''] = designated.slice(1).split('t');
  return days.replace('m', 'mo') + clock;
}

function checkedDuration(parts: bigint[]): Numeric[] {
  if (parts.some((part) => part > 0n) && parts.some((part) => part < 0n))
    refuse(`The duration months, days and nanoseconds must be all of the same sign (${parts.join(', ')})`);
  for (const [index, name] of ['months', 'days', 'nanoseconds'].entries()) {
    const [part = 0n, bits] = [parts[index], index < 2 ? 32 : 64];
    if (BigInt.asIntN(bits, part) !== part)
      refuse(
        `Invalid duration. The duration ${name} must be a ${bits} bit integer: ` +
          `the number of ${name} must be less than or equal to ${2n ** BigInt(bits - 1) - 1n}`,
      );
  }
  return parts.map(jsonInteger);
}

const toZigzag = (value: bigint) => (value << 1n) ^ (value >> 63n);
const fromZigzag = (value: bigint) => (value >> 1n) ^ -(value & 1n);

/** Months, days and nanoseconds. Its `id` is 0, a custom type, as protocol versions before 5 send it. */
export const duration: Scalar<Numeric[]> = {
  id: 0,
  forms: ['duration', 'string'],
  parse(text) {
    if (text.length > 200) return undefined;
    const terms = withUnits(text.toLowerCase().replace(/^-/, ''));
    if (!/^(\d+[a-zµ]+)+$/.test(terms)) return undefined;
    const parts = [0n, 0n, 0n];
    for (const [, count = '', name = ''] of terms.matchAll(/(\d+)(\D+)/g)) {
      const unit = UNITS.get(name);
      if (unit === undefined) return undefined;
      parts[unit[0]] = (parts[unit[0]] ?? 0n) + BigInt(count) * unit[1];
    }
    return checkedDuration(parts.map((part) => (text.startsWith('-') ? -part : part)));
  },
  read(bytes) {
    const reader = new Reader(bytes, 'invalid');
    return checkedDuration(reader.list(() => fromZigzag(reader.vint()), 3));
  },
  write(out, value) {
    for (const part of value) out.vint(toZigzag(BigInt(part)));
  },
  sortKey: (value) => value.map(long.sortKey).join(''),
  format(value) {
    const isNegative = value.some((part) => Number(part) < 0);
    const parts = value.map((part) => (isNegative ? -BigInt(part) : BigInt(part)));
    let text = isNegative ? '-' : '';
    for (const [name, [index, size]] of UNITS) {
      const rest = parts[index] ?? 0n;
      if (rest >= size) text += `${rest / size}${name}`;
      parts[index] = rest % size;
    }
    return text || '0s';
  },
};
