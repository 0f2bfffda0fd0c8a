/**
 * The filters of partial indexes, and the rules of derived keys, are in the language of their API, which this
 * module cannot import. So each process that hosts partitions defines the languages at its start.
 */
import { assert, type JsonObject, type Steps } from '../../base/index.ts';
import type { Model } from '../../resource/index.ts';

export type ItemTest = (item: JsonObject) => boolean;

/**
 * Compiles a stored filter. `compare` is the index's order of strings, if it has a collation. The test must
 * never throw, and must give an item the same answer in every region: it also finds the entries to remove.
 */
export type FilterLanguage = (filter: string, compare?: (a: string, b: string) => number) => ItemTest;

const languages = new Map<Model['api'], FilterLanguage>();

export function defineFilterLanguage(api: Model['api'], language: FilterLanguage): void {
  languages.set(api, language);
}

export function filterLanguageOf(api: Model['api']): FilterLanguage {
  const language = languages.get(api);
  assert(language !== undefined, 'every host of partitions has the languages of its partial indexes');
  return language;
}

export type ItemKeys = (item: JsonObject) => Steps<string[]>;

/**
 * Compiles a stored rule. Like a filter's test, it must never throw, and must give the same keys
 * everywhere.
 */
export type KeyDerivation = (rule: string) => ItemKeys;

const derivations = new Map<Model['api'], KeyDerivation>();

export function defineKeyDerivation(api: Model['api'], derivation: KeyDerivation): void {
  derivations.set(api, derivation);
}

export function keyDerivationOf(api: Model['api']): KeyDerivation {
  const derivation = derivations.get(api);
  assert(derivation !== undefined, 'every host of partitions can derive the keys of its indexes');
  return derivation;
}
