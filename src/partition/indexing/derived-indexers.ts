/**
 * Indexers that add values to an item before they index it: computed properties, and tokens.
 *
 * Cassandra orders partitions by a *token*, a hash of the partition key, and scans need an index on it. Rows
 * of some tables store no `_token` property. See resource/cells/derived-tokens.ts.
 */

import { compileIndexRules, type Indexer } from '../../index/index.ts';
import { type KeyColumn, TOKEN_PROPERTY, tokenAdder } from '../../resource/index.ts';
import { computedAdder } from '../../sql/index.ts';

const PREFIX = 'tokens ';
const COMPUTED_PREFIX = 'computed ';

/** Indexes each row as `inner` would if the row had its `_token`. */
export function withDerivedTokens(inner: Indexer, columns: readonly KeyColumn[]): Indexer {
  // Tokens of other key types are of no use, so a conversion between two such indexers must not serve scans.
  const analysis = JSON.stringify(columns);
  return {
    ...withAdded(inner, PREFIX + JSON.stringify([columns, inner.rules]), tokenAdder(columns)),
    coverage: (segments) =>
      segments[0] === TOKEN_PROPERTY ? { ...inner.coverage(segments), analysis } : inner.coverage(segments),
  };
}

/** Indexes each item as `inner` would if it had the values of these derived names. */
export function withComputed(inner: Indexer, names: readonly string[]): Indexer {
  return names.length === 0
    ? inner
    : withAdded(inner, COMPUTED_PREFIX + JSON.stringify([names, inner.rules]), computedAdder(names));
}

function withAdded(inner: Indexer, rules: string, add: (text: Buffer) => Buffer): Indexer {
  return {
    rules,
    termsOf: (text) => inner.termsOf(add(text)),
    touchedTerms(old, now) {
      const [before, after] = [add(old), add(now)];
      const termsOf = inner.touchedTerms(before, after);
      return (text) => termsOf(text === old ? before : after);
    },
    termSteps: (text) => inner.termSteps(add(text)),
    touchedTermSteps(old, now) {
      const [before, after] = [add(old), add(now)];
      const stepsOf = inner.touchedTermSteps(before, after);
      return (text) => stepsOf(text === old ? before : after);
    },
    coverage: (segments) => inner.coverage(segments),
    vectors: inner.vectors,
    composites: inner.composites,
    sorted: inner.sorted,
  };
}

/** Rebuilds any indexer from its `rules`. */
export function compileRules(rules: string): Indexer {
  if (rules.startsWith(COMPUTED_PREFIX)) {
    const [names, inner] = JSON.parse(rules.slice(COMPUTED_PREFIX.length)) as [string[], string];
    return withComputed(compileIndexRules(inner), names);
  }
  if (!rules.startsWith(PREFIX)) return compileIndexRules(rules);
  const [columns, inner] = JSON.parse(rules.slice(PREFIX.length)) as [KeyColumn[], string];
  return withDerivedTokens(compileIndexRules(inner), columns);
}
