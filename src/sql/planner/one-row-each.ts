import type { CompiledQuery } from '../binder/compiled-query.ts';

/**
 * Whether each matching item produces exactly one row. If so, the items that OFFSET skips need not be read.
 */
export function hasOneRowEach({ reader, block, tree }: CompiledQuery): boolean {
  // `levels` are the sources of FROM besides the item, such as a JOIN, and `inner` is a subquery in FROM.
  if (reader.levels.length > 0 || block.inner !== undefined || tree.isDistinct) return false;
  const { selection } = tree;
  if (selection.kind !== 'value') return true;
  // A VALUE expression may have no value, and then there is no row, unless it is the item or its id.
  const { expression } = selection;
  if (expression.kind === 'constant') return expression.value !== undefined;
  if (expression.kind === 'member') return expression.name === 'id' && expression.object.kind === 'name';
  return expression.kind === 'name';
}
