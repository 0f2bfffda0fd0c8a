/**
 * The inlined definitions of computed properties that have an index, with the item's alias and the derived
 * name.
 */
export const indexedExpressions = new WeakMap<object, { readonly alias: string; readonly name: string }>();
