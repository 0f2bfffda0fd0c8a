/** The log lines of a validator whose `validationAction` is `warn`. */
import { type Doc, show } from '../bson/index.ts';
import { type Collection, nameOf } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';

/** A collection gets at most one line in this time, so that a bulk write cannot flood the log. */
const QUIET_MS = 10_000;
const ID_LENGTH_MAX = 100;

const lastLines = new WeakMap<Collection, { readonly atMs: number; omitted: number }>();

/** The line names the document, but none of its other values. */
export function warnOfInvalid({ services }: Operation, collection: Collection, document: Doc): void {
  const [atMs, last] = [services.runtime.monotonicMs(), lastLines.get(collection)];
  if (last !== undefined && atMs - last.atMs < QUIET_MS) {
    last.omitted++;
    return;
  }
  lastLines.set(collection, { atMs, omitted: 0 });
  const [name, id] = [nameOf(collection.path), show(document.get('_id')).slice(0, ID_LENGTH_MAX)];
  const others = last?.omitted ? `, as did ${last.omitted} more since the last warning` : '';
  services.warn?.(
    `A document fails the validator of ${JSON.stringify(name)}${others}: _id ${JSON.stringify(id)}`,
  );
}
