/**
 * Where an item holds the values of a dotted MongoDB path.
 *
 * In MongoDB, `a.b` also matches inside arrays, whereas the engine's paths name each array step. So `a.b`
 * stands for `/a/b`, `/a/b/[]`, `/a/[]/b` and `/a/[]/b/[]`. An *annotation* is the companion property that
 * holds a value's BSON type where JSON cannot.
 */
import { ANY_ELEMENT, type FilterPath } from '../../../resource/index.ts';
import { ANNOTATION, isIndex, itemPath } from '../bson/index.ts';

/** Each part may be an array, so a path of n parts has 2^n forms. */
const PARTS_MAX = 5;

export interface FieldPaths {
  /** The path through no array. */
  readonly direct: readonly string[];
  /** The paths through at least one array. */
  readonly inArrays: readonly FilterPath[];
  /** The type annotation of the direct value. */
  readonly annotation: readonly string[];
  /** The direct path and the paths of its ancestors. */
  readonly prefixes: readonly FilterPath[];
}

/** Undefined for a path that no index serves: one that is too deep or may name an array position. */
export function fieldPaths(field: string): FieldPaths | undefined {
  const parts = field.split('.');
  if (parts.length > PARTS_MAX || parts.some((part) => part === '' || isIndex(part))) return undefined;
  const direct = itemPath(parts);
  let forms: FilterPath[] = [[]];
  for (const name of direct)
    forms = forms.flatMap((form) => [
      [...form, name],
      [...form, name, ANY_ELEMENT],
    ]);
  return {
    direct,
    inArrays: field === '_id' ? [] : forms.slice(1),
    annotation: direct.with(-1, direct.at(-1) + ANNOTATION),
    prefixes: direct.map((_, at) => direct.slice(0, at + 1)),
  };
}

/** Where a document can name the language of a text that is in no array: beside it, or beside an ancestor. */
export function languagePaths({ direct }: FieldPaths, override: string): string[][] {
  return direct.map((_, at) => [...direct.slice(0, at), ...itemPath([override])]);
}
