import { type AccountState, hasFeature } from '../../../account/index.ts';
import { show, unsupported } from '../bson/index.ts';
import type { Schema } from './collection.ts';

/** The names that every release takes. */
const ALWAYS_KNOWN = /^(none|english|german|spanish|french|italian|portuguese|en|de|es|fr|it|pt)$/;

/** An older node could not read the catalog if a text index in it had an option that the node lacks. */
export function requireKnownLanguages({ indexes }: Schema, account: AccountState): void {
  if (hasFeature(account, 'mongoCatalog')) return;
  for (const { spec, weights } of indexes) {
    const language = spec.get('default_language');
    if (weights !== undefined && !ALWAYS_KNOWN.test(String(language)))
      throw unsupported(`The language ${show(language)}, until every node of the cluster is upgraded,`);
    if (weights !== undefined && spec.get('language_override') !== 'language')
      throw unsupported('language_override, until every node of the cluster is upgraded,');
  }
}
