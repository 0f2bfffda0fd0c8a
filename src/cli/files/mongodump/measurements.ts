/** The rows of a BSON file, in which the buckets of a time series give their measurements. */
import { BsonError, isBucket, measurementsOf, type SeriesFields } from '../../../base/index.ts';
import { SeenItems } from '../row-keys.ts';
import { type FileBytes, RowError } from '../text-file.ts';
import { extendedJsonOf } from './bson-documents.ts';

export interface SeriesOptions {
  /** From the dump's metadata, or else from the collection that takes the rows. */
  readonly series?: SeriesFields | undefined;
  readonly note: (message: string) => void;
}

/** For `bsonDocuments`. Undefined unless the file may have buckets. */
export function bucketReader(
  { path }: FileBytes,
  { series, note }: SeriesOptions,
): ((document: Uint8Array) => string[]) | undefined {
  if (series === undefined && !/(^|[\\/])system\.buckets\.[^\\/]+$/.test(path)) return undefined;
  if (series === undefined)
    note("the file is of a time series, but lacks its .metadata.json, so the meta field is named 'meta'");
  const seen = new SeenItems();
  let repeatCount = 0;
  // MongoDB lets measurements share an `_id`. Here they would replace each other.
  const uniqueId = (id: string): string => {
    if (!seen.add(id)) return id;
    if (++repeatCount === 1)
      note('measurements share an _id, so each later one gets {original, repeat} as its _id');
    return `{"original":${id},"repeat":${repeatCount}}`;
  };
  return (document) => {
    try {
      const measurements = isBucket(document) ? measurementsOf(document, series ?? {}) : [document];
      return Array.from(measurements, (one) => extendedJsonOf(one, uniqueId));
    } catch (error) {
      throw error instanceof BsonError ? new RowError(`it is not a valid bucket: ${error.message}`) : error;
    }
  };
}
