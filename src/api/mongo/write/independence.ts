/** Tells which statements of an unordered batch may run concurrently, and so share their disk syncs. */
import { type Doc, firstName, isDoc, keyOf, Regex, type Value } from '../bson/index.ts';
import type { Operation } from '../operation.ts';

/** Neighbours of one `kind` are independent, unless they have the same `key`. */
export interface Independence {
  readonly kind: string;
  readonly key?: string;
}

const rootOf = (path: string): string => path.split('.', 1)[0] as string;
const isScalar = (value: Value): boolean =>
  !isDoc(value) && !Array.isArray(value) && !(value instanceof Regex);

/** Whether the filter only compares fields with scalars. */
export const isEquality = (filter: Doc): boolean =>
  [...filter].every(([field, value]) => !field.startsWith('$') && isScalar(value));

export const namesId = (filter: Doc): boolean => filter.has('_id') && !isDoc(filter.get('_id'));

/** For a statement of `update` or `delete`. Undefined if it must run alone. */
export function independenceOf(operation: Operation, statement: Doc): Independence | undefined {
  const filter = statement.get('q') as Doc;
  // Writes by `_id` reach each document in the order of the batch.
  if (namesId(filter) && !statement.get('upsert')) return { kind: 'point' };
  const fields = [...filter.keys()];
  const isSingle =
    !statement.get('multi') && (operation.name === 'update' || Boolean(statement.get('limit')));
  if (!isEquality(filter) || !isSingle || statement.has('collation') || !keepsFields(statement, fields))
    return undefined;
  const collection = operation.services.catalog.findAny(operation.namespace);
  // A capped collection drops documents in the order of their insertion.
  if (collection === undefined || collection.collation !== undefined || collection.cap !== undefined)
    return undefined;
  const isIndexed = collection.indexes.some(({ fields: [first = ''] }) => filter.has(first));
  return isIndexed ? { kind: keyOf(fields), key: keyOf([...filter.values()]) } : undefined;
}

/** Whether the statement cannot give a document other values in these fields, which a neighbour may match. */
function keepsFields(statement: Doc, fields: readonly string[]): boolean {
  const update = statement.get('u');
  const roots = fields.map(rootOf).filter((root) => root !== '_id');
  if (update === undefined || roots.length === 0) return true;
  if (!isDoc(update)) return false;
  const filter = statement.get('q') as Doc;
  const repeats = (path: string, value: Value | undefined) =>
    filter.has(path) && value !== undefined && keyOf(value) === keyOf(filter.get(path));
  if (!firstName(update)?.startsWith('$'))
    return fields.every((field) => field === '_id' || repeats(field, update.get(field)));
  return [...update].every(([operator, operand]) => {
    if (!isDoc(operand) || operator === '$rename') return false;
    const isSet = operator === '$set' || operator === '$setOnInsert';
    return [...operand].every(
      ([path, value]) => !roots.includes(rootOf(path)) || (isSet && repeats(path, value)),
    );
  });
}

/** One statement's place in an `InsertQueue`. */
export interface InsertTurn {
  /** Resolves once each earlier statement has begun its insert or has ended. */
  take(): Promise<void>;
  /** Call it when the statement ends. */
  leave(): void;
}

/** Makes concurrent upserts insert in the order of their batch, which so becomes the natural order. */
export class InsertQueue {
  #last: Promise<void> = Promise.resolve();

  join(): InsertTurn {
    const earlier = this.#last;
    let pass: () => void;
    this.#last = new Promise((resolve) => {
      pass = resolve;
    });
    const take = () => earlier.then(pass);
    return { take, leave: () => void take() };
  }
}
