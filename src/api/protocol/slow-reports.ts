/** What the APIs share when they report a slow operation. */
import type { MissingIndexes } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { CostOutcome } from '../../monitor/index.ts';
import { SHAPE_LENGTH_MAX } from '../../monitor/index.ts';

/** The shapes of a list's members, with commas. A run of equal shapes shows once, followed by `…`. */
export function listShape<T>(members: Iterable<T>, shapeOf: (member: T) => string): string {
  let text = '';
  let last: string | undefined;
  let count = 0;
  for (const member of members) {
    if (text.length > SHAPE_LENGTH_MAX || ++count > SHAPE_LENGTH_MAX) break;
    const shape = shapeOf(member);
    if (shape !== last) text += last === undefined ? shape : `, ${shape}`;
    else if (!text.endsWith(', …')) text += ', …';
    last = shape;
  }
  return text;
}

/** Shortens each run of placeholders in a statement's shape to `?, …`. */
export function withShortLists(shape: string): string {
  return shape.replaceAll(/\?(?: ?, ?\?)+/g, '?, …');
}

/** The missing indexes as parts to add to an indexing policy, and under `remove` the exclusions to drop. */
export function policyAdditions({ paths, composites, excluded = [] }: MissingIndexes): string[] {
  const partOf = (spec: string) => ({
    path: spec.slice(0, spec.lastIndexOf(' ')),
    order: spec.endsWith(' DESC') ? 'descending' : 'ascending',
  });
  const plain = (path: string) => path.replace(/["']/g, '');
  const removed = excluded.filter((one) => paths.some((path) => plain(path) === plain(one)));
  const isBelowExclusion = (path: string) =>
    excluded.some((one) => one.endsWith('*') && plain(path).startsWith(plain(one).slice(0, -1)));
  const added = paths.filter((path) => isBelowExclusion(path) || !removed.map(plain).includes(plain(path)));
  const change = {
    ...(removed.length > 0 && { remove: { excludedPaths: removed.map((path) => ({ path })) } }),
    ...(added.length > 0 && { includedPaths: added.map((path) => ({ path })) }),
  };
  return [
    ...(paths.length === 0 ? [] : [change]),
    ...composites.map((specs) => ({ compositeIndexes: [specs.map(partOf)] })),
  ].map((addition) => JSON.stringify(addition));
}

/** How the report counts a request that has ended with this HTTP status. */
export function outcomeOfStatus(status: number): CostOutcome {
  if (status === 429) return 'throttled';
  return status === 409 || status === 412 || status === 449 ? 'conflict' : undefined;
}

export function outcomeOfError(error: unknown): CostOutcome {
  return error instanceof DatabaseError ? outcomeOfStatus(error.kind.status) : undefined;
}
