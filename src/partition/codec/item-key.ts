import type { EffectivePartitionKey } from '../../resource/index.ts';

/**
 * Identifies an item in its container: effective partition key, slash, id. Neither part may contain a slash,
 * and '/' sorts before every hexadecimal digit, so the keys of one logical partition are adjacent.
 */
export type ItemKey = string;

export function itemKey(epk: EffectivePartitionKey, id: string): ItemKey {
  // `join` makes a flat string. V8 keeps a concatenation as a rope, and keys are read character by character.
  return [epk, id].join('/');
}

export function idIn(key: ItemKey): string {
  return key.slice(key.indexOf('/') + 1);
}

export function epkOf(key: ItemKey): EffectivePartitionKey {
  return key.slice(0, key.indexOf('/'));
}
