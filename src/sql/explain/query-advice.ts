import { compileQuery } from '../binder/compiled-query.ts';
import { isFalse } from '../binder/literal.ts';
import type { QuerySpec } from '../query-spec.ts';
import { type CallNode, forEachNode, forEachPart } from '../syntax/syntax.ts';

/** Advice rules for functions in any clause. Clients hold the text for each rule id. */
const RULES = new Map([
  ['CONTAINS', 'QA1002'],
  ['ENDSWITH', 'QA1004'],
  ['GETCURRENTDATETIME', 'QA1007'],
  ['GETCURRENTTICKS', 'QA1008'],
  ['GETCURRENTTIMESTAMP', 'QA1009'],
]);
/** Rules for functions whose third argument asks for a partial or case-insensitive match. */
const RULES_OF_THIRD = new Map([
  ['ARRAY_CONTAINS', 'QA1000'],
  ['STARTSWITH', 'QA1003'],
  ['STRINGEQUALS', 'QA1003'],
]);
/** Rules that apply only in WHERE, where no index holds the function's result. */
const RULES_OF_CONDITIONS = new Map([
  ['LOWER', 'QA1006'],
  ['UPPER', 'QA1006'],
]);

/**
 * The ids of the published advice rules that apply to a query, without duplicates; those for WHERE come
 * first.
 * @throws DatabaseError `BadRequest` for an invalid query.
 */
export function queryAdvice(text: string, parameters: QuerySpec['parameters'] = []): string[] {
  const { tree } = compileQuery(text, parameters);
  const found = new Set<string | undefined>();
  const note = ({ name, operands }: CallNode, isCondition: boolean) => {
    const named = name.toUpperCase();
    found.add(RULES.get(named));
    if (!isFalse(operands[2])) found.add(RULES_OF_THIRD.get(named));
    if (isCondition) found.add(RULES_OF_CONDITIONS.get(named));
  };
  if (tree.where !== undefined) {
    forEachPart(tree.where, (node) => {
      if (node.kind === 'call' && !node.isUserDefined) note(node, true);
    });
  }
  forEachNode(tree, (node) => {
    if (node.kind === 'call' && !node.isUserDefined) note(node, false);
  });
  return [...found].filter((rule) => rule !== undefined);
}
