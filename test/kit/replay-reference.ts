import { cloneJson, parseExact } from '../../src/base/index.ts';
import { sameDot, VersionVector } from '../../src/causality/index.ts';
import type { ItemOperation, Put } from '../../src/merge/index.ts';
import { applyPatch, hashOfValue, ownTtl, valueAt } from '../../src/resource/index.ts';
import { type ReferenceItem, referenceOf, withoutSystem } from './item-reference.ts';

/*
 * The specification of an item whose updates are replayed: a function of the set of its writes, with no runs,
 * checkpoints or folding. It knows the language of NoSQL patches, without indexes that shift.
 */

export interface ReplayedReference {
  /** The full writes that compete. */
  readonly maximal: Put[];
  /** The updates that apply on top of the winner. */
  readonly updates: Put[];
  readonly item: ReferenceItem | undefined;
}

export function usesReplay(write: ItemOperation): boolean {
  return write.update !== undefined || write.isRevocable === true;
}

/** `writes` are in a causal order. `isSettled` tells the full writes that were resolved as conflicts. */
export function referenceReplay(
  writes: readonly ItemOperation[],
  isSettled: (put: Put) => boolean,
): ReplayedReference {
  const deletes = writes.filter(({ kind }) => kind === 'delete');
  const dead = new Set(deletes.flatMap(({ incarnations }) => incarnations));
  const deleted = joined(deletes);
  const alive = writes.filter((one) => one.update && !dead.has(one.incarnation) && !deleted.covers(one.dot));
  const others = writes.filter((one) => !one.update && !(one.isRevocable && isRenewed(one, alive)));
  const covered = joined(others);
  const maximal = others.filter(
    (one) => one.kind === 'put' && !dead.has(one.incarnation) && !isSettled(one) && !covered.covers(one.dot),
  );
  const base = referenceOf(maximal, others);
  // A full write without `overwrite` has seen only updates that every possible winner has seen.
  const ended = joined(others.filter((one) => one.overwrite === undefined || one === base?.put));
  const updates = alive
    .filter(({ dot }) => !ended.covers(dot))
    .sort((a, b) => a.update.turn - b.update.turn || a.dot.origin - b.dot.origin);
  const last = updates.at(-1);
  if (last === undefined || base === undefined) return { maximal, updates, item: base };
  const isSeen = (one) =>
    last.context.covers(one.dot) || sameDot(one.dot, last.dot) || (one.update && dead.has(one.incarnation));
  if (writes.every(isSeen)) return { maximal, updates, item: { put: last, merged: undefined } };
  const acquisition = [base.put, ...updates]
    .flatMap((one) => one.acquisition ?? [])
    .sort((a, b) => a.time - b.time || a.dot.origin - b.dot.origin || a.dot.n - b.dot.n)
    .at(-1);
  const puts = [...(base.merged?.puts ?? [base.put]), ...updates];
  const item = replay(base, updates);
  const put = {
    ...last,
    time: last.update.turn,
    incarnation: base.put.incarnation,
    ttl: ownTtl(item),
    acquisition,
  };
  return {
    maximal,
    updates,
    item: { put, merged: { puts: [...puts.slice(0, -1), put], item } },
  };
}

function joined(writes: readonly ItemOperation[]): VersionVector {
  const all = new VersionVector();
  for (const { context } of writes) all.join(context);
  return all;
}

function isRenewed(expiry: ItemOperation, updates: readonly Put[]): boolean {
  return updates.some(({ dot, context }) => !expiry.context.covers(dot) && !context.covers(expiry.dot));
}

function replay({ put: base, merged }: ReferenceItem, updates: readonly Put[]) {
  const start = merged?.item ?? withoutSystem(base);
  const firstTouches = [];
  let item = start;
  for (const { context, update, incarnation } of updates) {
    const { isTransactional } = update.program;
    const hashes = [...update.foundHashes];
    const isChanged = (path) => {
      const [hash, changes] = [hashes.shift(), base.overwrite?.changes];
      if (base.patch !== undefined || context.covers(base.dot)) return false;
      if (changes) return changes.some((change) => !context.covers(change.by) && overlap(change.path, path));
      const earlier = firstTouches.filter((touch) => overlap(touch.path, path));
      const differs = hash !== undefined && hash !== hashOfValue(valueAt(start, path));
      const verdict = earlier.length > 0 ? earlier.some((touch) => touch.verdict) : differs;
      if (!earlier.some((touch) => touch.path.length === path.length)) firstTouches.push({ path, verdict });
      return verdict && incarnation === base.incarnation;
    };
    const isOutdated = ({ effect, paths: [path] }) =>
      effect === 'assign' &&
      base.overwrite?.included?.some(
        (one) => one.path.length > 0 && one.turn > update.turn && overlap(one.path, path),
      );
    const operations = update.program.instructions
      .filter(({ paths }) => !paths.map(isChanged).includes(true))
      .filter((one) => !isOutdated(one))
      .map(({ operator: op, target: path, operand, amount }) => {
        const value = parseExact(amount ?? operand);
        return { op, path, value, from: op === 'move' ? value : undefined };
      });
    for (const unit of isTransactional ? operations.map((one) => [one]) : [operations])
      item = serialPatch(item, unit);
  }
  return item;
}

/** A patch that fails in its turn is dropped whole. */
export function serialPatch(item, operations) {
  const result = cloneJson(item);
  for (const operation of operations) {
    try {
      applyPatch(result, [operation]);
    } catch {
      if (operation.op !== 'remove') return item;
    }
  }
  return result;
}

function overlap(a: readonly string[], b: readonly string[]): boolean {
  return a.every((name, at) => at >= b.length || name === b[at]);
}
