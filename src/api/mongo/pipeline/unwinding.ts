/** The options of `$unwind`, as a stage or as part of a `$lookup`. */
import { type Doc, doc, fail, isDoc, type Value, withPath } from '../bson/index.ts';
import { fieldPath, needBoolean, needString, optionsOf } from '../expression/index.ts';

/**
 * The specification of a `$lookup` that has absorbed the `$unwind` after it, as its field `unwinding`. Only
 * the optimizer can make one.
 */
export class UnwoundLookup extends Map<string, Value> {}

export interface Unwinding {
  readonly parts: readonly string[];
  readonly isPreserving: boolean;
  readonly indexParts: readonly string[] | undefined;
}

export function unwindingOf(spec: Value): Unwinding {
  const name = '$unwind';
  const {
    path,
    includeArrayIndex,
    preserveNullAndEmptyArrays = false,
  } = optionsOf(
    isDoc(spec) ? spec : doc({ path: spec }),
    name,
    'path includeArrayIndex? preserveNullAndEmptyArrays?',
  );
  const text = needString(path, name, 28808);
  if (!text.startsWith('$'))
    fail(28818, `path option to $unwind stage should be prefixed with a '$': ${text}`);
  const parts = fieldPath(text.slice(1));
  const isPreserving = needBoolean(preserveNullAndEmptyArrays, name, 28809);
  if (typeof includeArrayIndex === 'string' && includeArrayIndex.startsWith('$'))
    fail(28822, `includeArrayIndex of $unwind should not be prefixed with a '$': ${includeArrayIndex}`);
  const indexParts =
    includeArrayIndex === undefined ? undefined : fieldPath(needString(includeArrayIndex, name, 28810));
  return { parts, isPreserving, indexParts };
}

/** The document with the index of its element, if the options ask for that. */
export const numbered = ({ indexParts }: Unwinding, root: Doc, index?: number): Doc =>
  indexParts ? withPath(root, indexParts, index === undefined ? null : BigInt(index)) : root;
