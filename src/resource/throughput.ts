import { isJsonObject, type JsonObject } from '../base/index.ts';
import { objectAt, refuse } from './body-shape.ts';
import type { Throughput } from './types.ts';
import { valueAt } from './update/path-edit.ts';

/** Request units per second. */
export const DEFAULT_THROUGHPUT: Throughput = { kind: 'manual', throughput: 400 };

const MANUAL_MIN = 400;
const MANUAL_STEP = 100;
const AUTOSCALE_MIN = 1000;
const AUTOSCALE_STEP = 1000;
const THROUGHPUT_MAX = 1_000_000;

/** How many containers can share a database's throughput before each further one raises its minimum. */
const SHARED_INCLUDED = 25;

/**
 * The throughput that a create asks for with its two headers, as received; undefined when it asks for none.
 * @throws DatabaseError `BadRequest` for both at once, and for a rate out of bounds or step.
 */
export function parseThroughput(headers: {
  readonly offerThroughput?: string | undefined;
  readonly autopilotSettings?: string | undefined;
}): Throughput | undefined {
  const { offerThroughput, autopilotSettings } = headers;
  if (offerThroughput !== undefined && autopilotSettings !== undefined) {
    throw refuse('Manual throughput and autoscale settings exclude each other.');
  }
  if (offerThroughput !== undefined) {
    return checkThroughput({
      kind: 'manual',
      throughput: /^\d+$/.test(offerThroughput) ? Number(offerThroughput) : NaN,
    });
  }
  if (autopilotSettings === undefined) return undefined;
  let settings: unknown;
  try {
    settings = JSON.parse(autopilotSettings);
  } catch {
    settings = undefined;
  }
  if (!isJsonObject(settings))
    throw refuse('The autoscale settings must be a JSON object with maxThroughput.');
  return autoscaleOf(settings);
}

/**
 * The throughput that the body of an offer asks for.
 * @throws DatabaseError `BadRequest` as `parseThroughput`.
 */
export function throughputOfOffer(body: JsonObject): Throughput {
  const content = objectAt(body, 'content');
  if (content === undefined) throw refuse("The offer has no 'content'.");
  const settings = content.offerAutopilotSettings;
  if (isJsonObject(settings)) {
    return autoscaleOf(settings);
  }
  return checkThroughput({ kind: 'manual', throughput: asNumber(content.offerThroughput) });
}

function autoscaleOf(settings: JsonObject): Throughput {
  const percent = valueAt(settings, ['autoUpgradePolicy', 'throughputPolicy', 'incrementPercent']);
  const upgrade = typeof percent === 'number' ? { incrementPercent: percent } : {};
  return checkThroughput({ kind: 'autoscale', maxThroughput: asNumber(settings.maxThroughput), ...upgrade });
}

function asNumber(value: unknown): number {
  return typeof value === 'number' ? value : Number.NaN;
}

/**
 * Returns `throughput`.
 * @throws DatabaseError `BadRequest` if its rate is out of bounds or off the step.
 */
export function checkThroughput(throughput: Throughput): Throughput {
  const isManual = throughput.kind === 'manual';
  const rate = throughputRate(throughput);
  const min = isManual ? MANUAL_MIN : AUTOSCALE_MIN;
  const step = isManual ? MANUAL_STEP : AUTOSCALE_STEP;
  if (rate >= min && rate <= THROUGHPUT_MAX && rate % step === 0) return throughput;
  const tooLow =
    rate < min ? ` Requested throughput ${rate} is less than required minimum throughput ${min}.` : '';
  throw refuse(
    `The ${isManual ? 'offer throughput' : 'autoscale maximum throughput'} must be between ${min} and ` +
      `${THROUGHPUT_MAX} in increments of ${step}.${tooLow}`,
  );
}

/** The highest rate that this throughput ever allows. */
export function throughputRate(throughput: Throughput): number {
  return throughput.kind === 'manual' ? throughput.throughput : throughput.maxThroughput;
}

/** The lowest rate that may be requested, given the resource's highest rate so far and its size. */
export function throughputMin(
  kind: Throughput['kind'],
  {
    highestEver,
    storedGb = 0,
    sharedBy = 0,
  }: {
    readonly highestEver: number;
    readonly storedGb?: number;
    /** How many containers share the throughput; 0 for a container's own. */
    readonly sharedBy?: number;
  },
): number {
  const extra = Math.max(0, sharedBy - SHARED_INCLUDED);
  const [floor, perGb, share, step] =
    kind === 'manual' ? [MANUAL_MIN, 1, 100, MANUAL_STEP] : [AUTOSCALE_MIN, 10, 10, AUTOSCALE_STEP];
  const least = Math.max(floor + extra * step, storedGb * perGb, highestEver / share);
  return Math.ceil(least / step) * step;
}

/** The throughput after a move between manual and autoscale: the same rate, or the least that is allowed. */
export function migratedThroughput(
  old: Throughput,
  kind: Throughput['kind'],
  highestEver: number,
): Throughput {
  if (old.kind === kind) return old;
  const rate = Math.max(throughputRate(old), throughputMin(kind, { highestEver }));
  if (kind === 'manual') return { kind, throughput: rate };
  return { kind, maxThroughput: Math.ceil(rate / AUTOSCALE_STEP) * AUTOSCALE_STEP };
}
