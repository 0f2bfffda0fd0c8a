import type { Json, JsonObject } from '../../base/index.ts';
import type { Expression } from '../syntax/syntax.ts';

/** Member names from the item down; `c.a["b c"]` is ['a', 'b c'], the item itself is []. */
export type DocumentPath = readonly string[];

/**
 * The path that an expression denotes, if it is one of `aliases` followed only by member accesses. A member
 * of an object literal resolves to its value, because LINQ writes `{"a": c.name}["a"]` for `c.name`.
 */
export function pathOf(
  expression: Expression,
  aliases: Pick<ReadonlySet<string>, 'has'>,
): DocumentPath | undefined {
  const path: string[] = [];
  let node = expression;
  while (node.kind === 'member') {
    const { object, name } = node;
    if (object.kind === 'object') {
      const [member, another] = object.members.filter((each) => each.name === name);
      // Among duplicate members the last defined one wins, which is known only at run time.
      if (member === undefined || another !== undefined) return undefined;
      node = member.value;
    } else {
      path.push(name);
      node = object;
    }
  }
  return node.kind === 'name' && aliases.has(node.name) ? path.reverse() : undefined;
}

/** Whether both have the same steps. */
export function isSamePath<Step>(a: readonly Step[], b: readonly Step[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** An item that has only this property; an empty item if the value is undefined. */
export function itemWith(property: DocumentPath, value: Json | undefined): JsonObject {
  if (value === undefined) return {};
  return property.reduceRight<Json>((inner, name) => ({ [name]: inner }), value) as JsonObject;
}
