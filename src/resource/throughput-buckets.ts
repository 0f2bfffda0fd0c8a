import type { JsonObject } from '../base/index.ts';
import { objectsAt, refuse } from './body-shape.ts';

/** A limit for the requests that name its id. It reserves nothing. */
export type ThroughputBucket = {
  readonly id: number;
  readonly maxThroughputPercentage: number;
  /** The bucket also limits the requests that name none. */
  readonly isDefaultBucket?: boolean;
};

const BUCKET_ID_MAX = 5;

export function isBucketId(id: unknown): id is number {
  return isWithin(id, BUCKET_ID_MAX);
}

/** The `throughputBuckets` of an offer's content; undefined if it names none. @throws DatabaseError */
export function parseBuckets(content: JsonObject = {}): ThroughputBucket[] | undefined {
  const buckets = objectsAt(content, 'throughputBuckets')?.map(parseBucket);
  if (buckets === undefined) return undefined;
  if (new Set(buckets.map(({ id }) => id)).size < buckets.length)
    throw refuse('Two throughput buckets have the same id.');
  if (buckets.filter(({ isDefaultBucket }) => isDefaultBucket).length > 1)
    throw refuse('Only one throughput bucket can be the default.');
  return buckets;
}

function parseBucket({ id, maxThroughputPercentage, isDefaultBucket = null }: JsonObject): ThroughputBucket {
  if (!isBucketId(id)) throw refuse(`The id of a throughput bucket must be from 1 to ${BUCKET_ID_MAX}.`);
  if (!isWithin(maxThroughputPercentage, 100))
    throw refuse("'maxThroughputPercentage' must be a whole number from 1 to 100.");
  if (isDefaultBucket === null) return { id, maxThroughputPercentage };
  if (typeof isDefaultBucket !== 'boolean') throw refuse("'isDefaultBucket' must be true or false.");
  return { id, maxThroughputPercentage, isDefaultBucket };
}

function isWithin(value: unknown, max: number): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max;
}
