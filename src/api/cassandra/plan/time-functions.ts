/** The functions on timestamps, dates, times and time-based UUIDs. */
import type { Json } from '../../../base/index.ts';
import { jsonInteger } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import { addMonths, spanOf } from '../types/arithmetic.ts';
import { type CqlType, TYPES } from '../types/cql-type.ts';
import { ticksOf, uuidOf } from '../types/native.ts';
import type { Numeric } from '../types/numbers.ts';
import { hexOf } from '../types/scalar.ts';
import { DAY_MS } from '../types/temporal.ts';
import { type Overload, unary } from './overload.ts';

const { timestamp, timeuuid, date, time, duration, bigint } = TYPES;
/** UUID time counts 100 ns from 1582-10-15. */
const TICKS_AT_UNIX_EPOCH = 122_192_928_000_000_000n;
const TICKS_PER_MS = 10_000n;

function timeUuid(unixTicks: bigint, tail: string): string {
  const hex = hexOf(BigInt.asUintN(60, unixTicks + TICKS_AT_UNIX_EPOCH), 15);
  return uuidOf(`${hex.slice(7)}${hex.slice(3, 7)}1${hex.slice(0, 3)}${tail}`);
}

function millisecondsOf(type: CqlType, value: Json): number {
  if (type !== timeuuid) return Number(value) * (type === date ? DAY_MS : 1);
  return Number((BigInt(`0x${ticksOf(value as string)}`) - TICKS_AT_UNIX_EPOCH) / TICKS_PER_MS);
}

export function timeConversions(returns: CqlType, parameters = [timestamp, timeuuid, date]): Overload[] {
  const unitMs = returns === date ? DAY_MS : 1;
  return parameters.map((parameter) =>
    unary(parameter, returns, (value) =>
      jsonInteger(BigInt(Math.floor(millisecondsOf(parameter, value) / unitMs))),
    ),
  );
}

const uuidBound = (ticks: bigint, byte: string): Overload[] => [
  unary(timestamp, timeuuid, (ms) => timeUuid(BigInt(ms as Numeric) * TICKS_PER_MS + ticks, byte.repeat(8))),
];

const fromClock = (returns: CqlType, convert: (ms: number) => number): Overload[] => [
  { parameters: [], returns, apply: (_, { node }) => Math.floor(convert(node.context.runtime.nowMs())) },
];

const now: Overload = {
  parameters: [],
  returns: timeuuid,
  apply: (_, { node, clock }) =>
    timeUuid(BigInt(clock.tick()) * 10n, node.context.runtime.uuid().slice(19).replace('-', '')),
};

/** The largest `startMs + n * step` that is not after `ms`. */
function floorMilliseconds(ms: number, step: ReturnType<typeof spanOf>, startMs: number): number {
  if (step.months < 0 || step.ms < 0) refuse('Negative durations are not supported by the floor function');
  if (startMs > ms) refuse('The floor function starting time is greater than the provided time');
  if (step.months === 0) return step.ms === 0 ? ms : ms - ((ms - startMs) % step.ms);
  const after = (count: number) => addMonths(startMs, count * step.months) + count * step.ms;
  // The mean length of a month gives an estimate that is off by at most one step.
  let count = Math.floor((ms - startMs) / (step.months * 30.436875 * DAY_MS + step.ms)) + 1;
  while (after(count) > ms) count--;
  return after(count);
}

function floorsOf(type: CqlType): Overload[] {
  const returns = type === date ? date : timestamp;
  const apply: Overload['apply'] = ([value = null, step = null, start = 0]) =>
    floorMilliseconds(millisecondsOf(type, value), spanOf(step, returns), millisecondsOf(returns, start)) /
    (type === date ? DAY_MS : 1);
  return [
    { parameters: [type, duration], returns, apply },
    { parameters: [type, duration, returns], returns, apply },
  ];
}

const floorOfTime: Overload = {
  parameters: [time, duration],
  returns: time,
  apply([value, step]) {
    const [months, days, nanoseconds = 0] = (step as Numeric[]).map(Number);
    if (months !== 0 || days !== 0 || nanoseconds < 0)
      refuse('For time values, the floor can only be computed for positive durations smaller than a day');
    return Number(value) - (nanoseconds === 0 ? 0 : Number(value) % nanoseconds);
  },
};

export const TIME_FUNCTIONS: readonly [string, readonly Overload[]][] = [
  ['now', [now]],
  ['current_timeuuid', [now]],
  ['current_timestamp', fromClock(timestamp, (ms) => ms)],
  ['current_date', fromClock(date, (ms) => ms / DAY_MS)],
  ['current_time', fromClock(time, (ms) => (ms % DAY_MS) * 1e6)],
  ['min_timeuuid', uuidBound(0n, '80')],
  ['max_timeuuid', uuidBound(TICKS_PER_MS - 1n, '7f')],
  ['dateof', timeConversions(timestamp, [timeuuid])],
  ['unixtimestampof', timeConversions(bigint, [timeuuid])],
  ['to_date', timeConversions(date)],
  ['to_timestamp', timeConversions(timestamp)],
  ['to_unix_timestamp', timeConversions(bigint)],
  ['floor', [...[timestamp, timeuuid, date].flatMap(floorsOf), floorOfTime]],
];
