import { DAY_MS, HOUR_MS, MINUTE_MS, type TimeSpan } from '../../../monitor/index.ts';
import { badRequest } from '../http/errors.ts';

/** The time grains that metric definitions advertise. */
export const AVAILABILITIES = [
  { timeGrain: 'PT1M', retention: 'P1D' },
  { timeGrain: 'PT5M', retention: 'P1D' },
  { timeGrain: 'PT1H', retention: 'P35D' },
  { timeGrain: 'P1D', retention: 'P35D' },
];

const DURATION = /^P(?:(\d{1,4})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,6})M)?(?:(\d{1,6})S)?)?$/i;

/** @throws ProviderError 400 unless the text is a positive ISO 8601 duration. */
export function durationMs(text: string): number {
  const parts = DURATION.exec(text) ?? [];
  const ms = [DAY_MS, HOUR_MS, MINUTE_MS, 1000].reduce(
    (sum, unit, index) => sum + unit * Number(parts[index + 1] ?? 0),
    0,
  );
  if (ms === 0) throw badRequest(`'${text}' is not a duration such as PT5M.`);
  return ms;
}

/** `start` and `end` are times or durations. The default is the last hour. */
export function spanOf(nowMs: number, grain: string, start = 'PT1H', end?: string): Required<TimeSpan> {
  let toMs = nowMs + 1;
  if (end !== undefined) toMs = end.startsWith('P') ? timeOf(start) + durationMs(end) : timeOf(end);
  const fromMs = start.startsWith('P') ? toMs - durationMs(start) : timeOf(start);
  const stepMs = durationMs(grain);
  if (fromMs >= toMs) throw badRequest('The start time must be before the end time.');
  if (stepMs % MINUTE_MS !== 0) throw badRequest('The time grain must be a whole number of minutes.');
  return { fromMs, toMs, stepMs };
}

export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** A time without a zone is in UTC. */
function timeOf(text: string): number {
  const ms = Date.parse(/T[\d:.]+$/.test(text) ? `${text}Z` : text.replace(' ', '+'));
  if (Number.isNaN(ms) || !/^\d{4}-/.test(text)) throw badRequest(`'${text}' is not an ISO 8601 time.`);
  return ms;
}
