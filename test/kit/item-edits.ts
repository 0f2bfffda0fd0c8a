import type { JsonObject } from '../../src/base/index.ts';
import {
  canSetAt,
  type PathEdit,
  removeAt,
  SYSTEM_PROPERTIES,
  setAt,
  valueAt,
} from '../../src/resource/index.ts';

/** An item as regions write it, with system properties that say nothing. */
export function textOf(item: JsonObject): Uint8Array {
  const system = SYSTEM_PROPERTIES.map((name) => [name, name === '_ts' ? 1 : name]);
  return Buffer.from(JSON.stringify({ ...item, ...Object.fromEntries(system) }));
}

/** Applies an edit as an origin would, and tells whether it fitted. */
function fits(item: JsonObject, edit: PathEdit): boolean {
  if (!canSetAt(item, edit.path, edit.makesParents)) return false;
  const old = valueAt(item, edit.path);
  if (edit.kind === 'set') setAt(item, edit.path, structuredClone(edit.value));
  else if (edit.kind === 'remove' && old !== undefined) removeAt(item, edit.path);
  else if (edit.kind === 'increment' && (old === undefined || typeof old === 'number'))
    setAt(item, edit.path, (old ?? 0) + edit.by);
  else return false;
  return true;
}

/** Applies edits as an origin would; those that fitted, as it would tell them. */
export function applyEdits(item: JsonObject, edits: readonly PathEdit[]): PathEdit[] {
  return edits.flatMap((edit) => {
    const from = Number(valueAt(item, edit.path) ?? 0);
    if (!fits(item, edit)) return [];
    return edit.kind === 'increment' ? { ...edit, from } : edit;
  });
}
