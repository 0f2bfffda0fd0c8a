import type { CompiledQuery } from '../binder/compiled-query.ts';

const known = new WeakMap<CompiledQuery, readonly string[]>();

/**
 * A superset of the top-level properties whose indexes the query could use: all names outside a plain
 * SELECT list.
 */
export function searchedNames(compiled: CompiledQuery): readonly string[] {
  const cached = known.get(compiled);
  if (cached !== undefined) return cached;
  const { tree, isGathering } = compiled;
  const names = new Set<unknown>();
  const waiting: unknown[] = [isGathering || tree.isDistinct ? tree : { ...tree, selection: undefined }];
  while (waiting.length > 0) {
    const part = waiting.pop();
    if (typeof part !== 'object' || part === null) continue;
    const { kind, name, path, computed } = part as Record<string, unknown>;
    names.add(kind === 'member' ? name : computed);
    if (kind === 'path' && Array.isArray(path)) names.add(path[0]);
    for (const inner of Object.values(part)) waiting.push(inner);
  }
  const found = [...names].filter((name) => typeof name === 'string');
  known.set(compiled, found);
  return found;
}
