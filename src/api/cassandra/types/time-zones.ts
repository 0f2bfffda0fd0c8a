/** The named time zones of timestamp literals. */

const DAY_MS = 86_400_000;
/**
 * As in Java, an abbreviation names a zone and not an offset: PST in July has daylight saving time.
 * Ambiguous ones, such as IST and BST, are left out.
 */
const ABBREVIATED = Object.entries({
  'America/New_York': ['EST', 'EDT'],
  'America/Chicago': ['CST', 'CDT'],
  'America/Denver': ['MST', 'MDT'],
  'America/Los_Angeles': ['PST', 'PDT'],
  'America/Anchorage': ['AKST', 'AKDT'],
  'Pacific/Honolulu': ['HST'],
  'Europe/Lisbon': ['WET', 'WEST'],
  'Europe/Paris': ['CET', 'CEST'],
  'Europe/Bucharest': ['EET', 'EEST'],
  'Europe/Moscow': ['MSK'],
  'Asia/Singapore': ['SGT'],
  'Asia/Hong_Kong': ['HKT'],
  'Asia/Seoul': ['KST'],
  'Asia/Tokyo': ['JST'],
  'Australia/Sydney': ['AEST', 'AEDT'],
  'Pacific/Auckland': ['NZST', 'NZDT'],
});

/**
 * A cache, because building a format is slow. Only valid zones get an entry, in lower case, which bounds it.
 */
const formats = new Map<string, Intl.DateTimeFormat>();

function formatOf(name: string): Intl.DateTimeFormat | undefined {
  const timeZone = name.includes('/') ? name : ABBREVIATED.find(([, names]) => names.includes(name))?.[0];
  if (timeZone === undefined) return undefined;
  const key = timeZone.toLowerCase();
  try {
    if (!formats.has(key))
      formats.set(key, new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }));
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  return formats.get(key);
}

function offsetMsAt(format: Intl.DateTimeFormat, ms: number): number {
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /GMT([-+])(\d+):(\d+)(?::(\d+))?/.exec(format.format(ms)) ?? [];
  return (sign === '-' ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
}

/**
 * The Unix milliseconds at which the zone's clocks show `localMs`; undefined for an unknown zone. A time that
 * a change of the clocks skips or repeats is read with the offset from before the change.
 */
export function instantIn(zone: string, localMs: number): number | undefined {
  const format = formatOf(zone);
  if (format === undefined || Number.isNaN(new Date(Math.abs(localMs) + 2 * DAY_MS).getTime()))
    return undefined;
  const [before, after] = [offsetMsAt(format, localMs - DAY_MS), offsetMsAt(format, localMs + DAY_MS)];
  const offsetMs = [before, after].find((offset) => offsetMsAt(format, localMs - offset) === offset);
  return localMs - (offsetMs ?? before);
}
