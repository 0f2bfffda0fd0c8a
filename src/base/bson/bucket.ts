/**
 * A bucket of a MongoDB time series is `{_id, control, meta, data}`. Each field of `data` has that field's
 * values of all measurements: as a document by their positions, or compressed as a column.
 */
import { columnValues } from './column.ts';
import { BsonError, type BsonField, type BsonValue, documentOf, fieldsOf, TYPES } from './elements.ts';

export interface SeriesFields {
  readonly timeField?: string | undefined;
  readonly metaField?: string | undefined;
}

const COLUMN_SUBTYPE = 7;
/** MongoDB's buckets have 1,000 measurements and 16 MiB at most. A few damaged bytes can mean far more. */
const UNPACKED_MAX = { measurements: 100_000, bytes: 128 << 20 };

/** Whether the document has just the fields of a bucket. @throws BsonError */
export function isBucket(document: Uint8Array): boolean {
  const names = Array.from(fieldsOf(document), ([name]) => name);
  return /^_id,control,(meta,)?data$/.test(names.join());
}

/** The measurements as BSON, with their fields in the order of MongoDB's `find`. @throws BsonError */
export function* measurementsOf(
  bucket: Uint8Array,
  { timeField, metaField = 'meta' }: SeriesFields,
): Generator<Uint8Array> {
  const members = new Map(fieldsOf(bucket));
  const [data, meta] = [members.get('data'), members.get('meta')];
  if (data?.type !== TYPES.object) throw new BsonError('it has no data');
  const columns = Array.from(fieldsOf(data.bytes), ([name, column]) => ({ name, values: valuesOf(column) }));
  columns.sort((a, b) => Number(b.name === timeField) - Number(a.name === timeField));
  for (let [count, bytes] = [0, 0]; ; count++, bytes += columns.length) {
    const fields: BsonField[] = [];
    let isOpen = false;
    for (const { name, values } of columns) {
      const { done, value } = values.next();
      isOpen ||= !done;
      if (value !== undefined) fields.push([name, value]);
    }
    if (!isOpen) return;
    if (count === UNPACKED_MAX.measurements || bytes > UNPACKED_MAX.bytes)
      throw new BsonError('it is too large');
    if (fields.length === 0) continue;
    const document = documentOf(meta ? fields.toSpliced(1, 0, [metaField, meta]) : fields);
    bytes += document.length;
    yield document;
  }
}

function* valuesOf({ type, bytes }: BsonValue): Generator<BsonValue | undefined, undefined> {
  if (type === TYPES.binary && bytes[4] === COLUMN_SUBTYPE) return yield* columnValues(bytes.subarray(5));
  if (type !== TYPES.object) throw new BsonError('a field of its data is no column');
  const values = new Map(fieldsOf(bytes));
  for (let position = 0; values.size > 0; position++) {
    yield values.get(String(position));
    values.delete(String(position));
  }
}
