/** A text index refuses a document that names a language which the index does not know. */
import { type Doc, fail, type MaybeValue, show } from '../bson/index.ts';
import type { Index } from '../catalog/index-definition.ts';
import { isTextLanguage, ownLanguagesOf } from '../match/index.ts';

/**
 * Throws if the document names an unknown language, unless its stored version `before` already had that
 * value.
 */
export function checkTextLanguages({ weights, spec }: Index, document: Doc, before?: Doc): void {
  if (weights === undefined) return;
  const unknownIn = (root: Doc): MaybeValue[] =>
    [...ownLanguagesOf(root, weights, String(spec.get('language_override')))].filter(
      (language) => typeof language !== 'string' || !isTextLanguage(language),
    );
  for (const language of unknownIn(document)) {
    if (before !== undefined && unknownIn(before).some((old) => show(old) === show(language))) continue;
    if (typeof language === 'string') fail(17262, `language override unsupported: ${language}`);
    fail(17261, 'found language override field in document with non-string value');
  }
}
