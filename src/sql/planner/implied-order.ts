/**
 * Azure answers two kinds of query from an index, so their rows ascend without an ORDER BY: the distinct
 * values of one property, and the counts by one group key. Programs rely on that order, above all with TOP.
 */
import { type IndexCoverage, memberOf, type Value } from '../../scan/index.ts';
import type { Evaluator } from '../binder/binder.ts';
import { itemAliases } from '../binder/block.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { type DocumentPath, pathOf } from '../binder/document-path.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import type { Continuation } from '../execution/continuation.ts';

/** The query with its implied order, if it has one. A query that has begun in another order keeps that. */
export function withImpliedOrder(
  compiled: CompiledQuery,
  indexes: IndexCoverage,
  start: Continuation,
): CompiledQuery {
  const { tree, block } = compiled;
  if (tree.orderBy !== undefined || (!tree.isDistinct && tree.groupBy === undefined)) return compiled;
  const isResumed = start.order !== undefined;
  if (!isResumed && (start.after >= 0 || start.partials?.some(({ rows }) => rows > 0))) return compiled;
  const orderedBy = (evaluate: Evaluator, path?: DocumentPath): CompiledQuery => ({
    ...compiled,
    order: [{ evaluate, path, isComputed: false, isDescending: false }],
  });
  if (block.grouping !== undefined) {
    const [key, second] = block.grouping.keys;
    const onlyCounts = compiled.aggregates.every(({ aggregate }) => aggregate.name === 'COUNT');
    if (key === undefined || second !== undefined || !onlyCounts) return compiled;
    return orderedBy((frame) => frame.slots[key.slot]);
  }
  const path = distinctPathOf(compiled);
  if (path === undefined || !(isResumed || indexes.coverage(path).indexed)) return compiled;
  return orderedBy((frame) => path.reduce<Value>(memberOf, frame.slots[ITEM_SLOT]), path);
}

/** For a DISTINCT query whose rows hold one property of the item and nothing else: that property. */
export function distinctPathOf({ tree, block, isGathering }: CompiledQuery): DocumentPath | undefined {
  const { selection, isDistinct } = tree;
  if (!isDistinct || isGathering || block.levels.length > 0 || selection.kind === 'star') return undefined;
  const [selected, second] = (selection.kind === 'list' ? selection.items : [selection]).flatMap(
    ({ expression }) =>
      expression.kind === 'object' ? expression.members.map(({ value }) => value) : expression,
  );
  const path = selected && second === undefined ? pathOf(selected, itemAliases(tree)) : undefined;
  return path?.length === 0 ? undefined : path;
}
