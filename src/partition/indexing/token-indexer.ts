/**
 * Cassandra orders partitions by a *token*, a hash of the partition key, and scans need an index on it. Rows
 * of some tables store no `_token` property, so this indexer computes it from the key columns before it
 * indexes a row. See resource/cells/derived-tokens.ts.
 */
import { compileIndexRules, type Indexer } from '../../index/index.ts';
import { type KeyColumn, TOKEN_PROPERTY, tokenAdder } from '../../resource/index.ts';

const PREFIX = 'tokens ';

/** Indexes each row as `inner` would if the row had its `_token`. */
export function withDerivedTokens(inner: Indexer, columns: readonly KeyColumn[]): Indexer {
  const addToken = tokenAdder(columns);
  // Tokens of other key types are of no use, so a conversion between two such indexers must not serve scans.
  const analysis = JSON.stringify(columns);
  return {
    rules: PREFIX + JSON.stringify([columns, inner.rules]),
    termsOf: (text) => inner.termsOf(addToken(text)),
    touchedTerms(old, now) {
      const [before, after] = [addToken(old), addToken(now)];
      const termsOf = inner.touchedTerms(before, after);
      return (text) => termsOf(text === old ? before : after);
    },
    coverage: (segments) =>
      segments[0] === TOKEN_PROPERTY ? { ...inner.coverage(segments), analysis } : inner.coverage(segments),
    vectors: inner.vectors,
    composites: inner.composites,
    sorted: inner.sorted,
  };
}

/** Rebuilds any indexer from its `rules`. */
export function compileRules(rules: string): Indexer {
  if (!rules.startsWith(PREFIX)) return compileIndexRules(rules);
  const [columns, inner] = JSON.parse(rules.slice(PREFIX.length)) as [KeyColumn[], string];
  return withDerivedTokens(compileIndexRules(inner), columns);
}
