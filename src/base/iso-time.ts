import type { ScratchBuffer } from './scratch-buffer.ts';

const DAY_MS = 86_400_000;
/** From 1 March of the year -400 to 1970. Years that start in March have their leap day last. */
const EPOCH_DAYS = 719_468 + 146_097;
const ERA_DAYS = 146_097;
const FORM = Buffer.from('0000-00-00T00:00:00.000');
const ZERO = 0x30;

/** Writes `new Date(ms).toISOString()` without its `Z`, for a whole `ms` in the years 0 to 9999. */
export function writeIsoTime(out: ScratchBuffer, ms: number): void {
  const unixDay = Math.floor(ms / DAY_MS);
  const time = (ms - unixDay * DAY_MS) | 0;
  const days = (unixDay + EPOCH_DAYS) | 0;
  const inEra = days % ERA_DAYS;
  const years = ((inEra - ((inEra / 1460) | 0) + ((inEra / 36_524) | 0) - ((inEra / 146_096) | 0)) / 365) | 0;
  const inYear = inEra - 365 * years - (years >> 2) + ((years / 100) | 0);
  const months = ((5 * inYear + 2) / 153) | 0;
  const at = out.length;
  out.copy(FORM);
  const { bytes } = out;
  writeDigits(bytes, at + 4, 400 * (((days / ERA_DAYS) | 0) - 1) + years + (months < 10 ? 0 : 1));
  writeDigits(bytes, at + 7, months < 10 ? months + 3 : months - 9);
  writeDigits(bytes, at + 10, inYear - (((153 * months + 2) / 5) | 0) + 1);
  writeDigits(bytes, at + 13, (time / 3_600_000) | 0);
  writeDigits(bytes, at + 16, ((time / 60_000) | 0) % 60);
  writeDigits(bytes, at + 19, ((time / 1000) | 0) % 60);
  writeDigits(bytes, at + 23, time % 1000);
}

/** As `Date.UTC`, for months from 1 and years from 1, without its call into the runtime. */
export function unixMsOfDay(year: number, month: number, day: number): number {
  const years = month > 2 ? year : year - 1;
  const months = month > 2 ? month - 3 : month + 9;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return (
    (365 * years + leapDays + Math.floor((153 * months + 2) / 5) + day - 1 + ERA_DAYS - EPOCH_DAYS) * DAY_MS
  );
}

/** Writes the digits of a number below 2^31 so that they end before `end`; none for zero. */
export function writeDigits(bytes: Uint8Array, end: number, number: number): void {
  for (let at = end, rest = number; rest > 0; rest = (rest / 10) | 0) bytes[--at] = ZERO + (rest % 10);
}
