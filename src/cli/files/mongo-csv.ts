/** What the CSV of `mongoexport` and `mongoimport` adds to plain CSV. */
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';

export const OBJECT_ID = /^ObjectId\("?([\da-f]{24})"?\)$/i;

/** A dotted heading names a nested field, and the cell `ObjectId(…)` is an ObjectId. */
export function mongoDocument(cells: readonly (readonly [string, Json])[]): JsonObject {
  const document: JsonObject = Object.create(null);
  for (const [heading, value] of cells) {
    const names = heading.split('.').includes('') ? [heading] : heading.split('.');
    let parent = document;
    while (names.length > 1) {
      const name = names[0] as string;
      if (!Object.hasOwn(parent, name)) parent[name] = Object.create(null);
      const child = parent[name];
      // Another column has given the field a value, so the rest of the heading stays one name.
      if (!isJsonObject(child) || child === Object.prototype) break;
      parent = child;
      names.shift();
    }
    const id = typeof value === 'string' ? OBJECT_ID.exec(value)?.[1] : undefined;
    parent[names.join('.')] = id === undefined ? value : { $oid: id };
  }
  return document;
}
