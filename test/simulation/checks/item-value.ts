import { sameDot } from '../../../src/causality/index.ts';
import type { ItemOperation } from '../../../src/merge/index.ts';

/** By body, which several regions and checks share: parsed once. */
const VALUES = new WeakMap<Uint8Array, string>();

/** The member `value` of an item's JSON text, which tells one write from all others. */
export function itemValue(body: Uint8Array): string {
  let value = VALUES.get(body);
  if (value === undefined) {
    value = valueIn(Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString());
    VALUES.set(body, value);
  }
  return value;
}

/** The same of a text. */
export function valueIn(text: string): string {
  return String((JSON.parse(text) as { value?: unknown }).value);
}

/**
 * For a put that repeats a value: whether a region may have made it by itself, because deleted conflicts
 * would have taken the last version, or to give the item its previous unique values.
 */
export function isRewrite(operation: ItemOperation): boolean {
  if (operation.kind !== 'put') return false;
  const [replaced] = operation.acquisition?.race?.previous ?? [];
  return (
    operation.patch?.edits.length === 0 || (replaced !== undefined && sameDot(replaced.by, operation.dot))
  );
}
