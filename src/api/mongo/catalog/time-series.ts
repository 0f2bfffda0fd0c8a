/** A time series collection is an ordinary one whose documents must have a date in its time field. */
import { DateTime, type Doc, doc, MongoError } from '../bson/index.ts';
import type { Fields } from '../fields.ts';

export interface TimeSeries {
  readonly timeField: string;
  readonly metaField: string | undefined;
  /** MongoDB starts a bucket at a multiple of this. */
  readonly roundingSeconds: number;
}

/** The rounding and the longest span of a bucket, in seconds. */
const GRANULARITIES: Readonly<Record<string, readonly [number, number]>> = {
  seconds: [60, 3600],
  minutes: [3600, 86_400],
  hours: [86_400, 2_592_000],
};
const BUCKETING = ['granularity', 'bucketRoundingSeconds', 'bucketMaxSpanSeconds'];

const invalid = (message: string): MongoError => new MongoError('InvalidOptions', message);

function bucketingOf(given: Fields): Doc {
  const named = given.choice('granularity', Object.keys(GRANULARITIES));
  const [rounding, span] = [given.count('bucketRoundingSeconds'), given.count('bucketMaxSpanSeconds')];
  if (named === undefined && (rounding ?? span) !== undefined) {
    if (rounding !== span || span === 0)
      throw invalid("Time-series 'bucketRoundingSeconds' must be equal to 'bucketMaxSpanSeconds'");
    return doc({ bucketRoundingSeconds: rounding, bucketMaxSpanSeconds: span });
  }
  const granularity = named ?? 'seconds';
  const [usualRounding, usualSpan] = GRANULARITIES[granularity] ?? [];
  if ((rounding ?? usualRounding) !== usualRounding || (span ?? usualSpan) !== usualSpan)
    throw invalid(`The bucket parameters do not fit the granularity '${granularity}'`);
  return doc({ granularity, bucketMaxSpanSeconds: usualSpan });
}

/** Checks and completes the `timeseries` option of `create`. */
export function parseTimeSeries(given: Fields): Doc {
  given.allow(['timeField', 'metaField', ...BUCKETING]);
  const timeField = given.string('timeField') ?? given.missing('timeField');
  const metaField = given.string('metaField');
  if (metaField === timeField || metaField === '_id')
    throw invalid("'metaField' cannot be '_id' or the same as 'timeField'");
  if ([timeField, metaField].some((field) => field !== undefined && /^$|^\$|\./.test(field)))
    throw invalid("'timeField' and 'metaField' must be top-level fields, without '.' or a leading '$'");
  return new Map([...doc({ timeField, metaField }), ...bucketingOf(given)]);
}

/** Applies the `timeseries` option of `collMod`. */
export function changedTimeSeries(current: Fields, change: Fields): Doc {
  if (change.allow(BUCKETING).body.size === 0) return current.body;
  const bucketing = bucketingOf(change);
  if (Number(bucketing.get('bucketMaxSpanSeconds')) < (current.count('bucketMaxSpanSeconds') ?? 0))
    throw invalid('Invalid transition for timeseries.granularity: buckets can only become longer');
  return new Map([...[...current.body].filter(([name]) => !BUCKETING.includes(name)), ...bucketing]);
}

export function timeSeriesOf(stored: Fields): TimeSeries {
  const [rounding = 1] = GRANULARITIES[stored.string('granularity') ?? ''] ?? [];
  return {
    timeField: stored.string('timeField') ?? stored.missing('timeField'),
    metaField: stored.string('metaField'),
    roundingSeconds: stored.count('bucketRoundingSeconds') ?? rounding,
  };
}

/** The time of a document in a time series. Refuses a document that has none. */
export function timeOf({ timeField }: TimeSeries, document: Doc): DateTime {
  const time = document.get(timeField);
  if (time instanceof DateTime) return time;
  throw new MongoError(
    'BadValue',
    `'${timeField}' must be present and contain a valid BSON UTC datetime value`,
  );
}
