/**
 * Combines two items that concurrent upserts created for one unique value, each with a generated id.
 *
 * For example, two regions each run "find the user with this email or insert one, and add 1 to `visits`".
 * Both insert. The unique key then shows only one item, the *winner*, and hides the *loser*. The winner
 * *absorbs* the loser: a patch (`Correction`) adds the loser's increments, so that `visits` is 2.
 *
 * An upsert's *initial value* is the item that it starts from when it finds none. An *annotation* is a
 * companion property that records a value's type where JSON cannot.
 *
 * The region that wrote the loser last does this once the outcome is stable, and removes the loser in the
 * same log entry. Deriving the id from the unique value would avoid the second item, but applications read
 * the creation time from an ObjectId, and sort by it.
 *
 * Only items that merge by path are combined here; see revision.ts for the others.
 */
import { assert, cloneJson, doubleOf, stringifyJson } from '../../base/index.ts';
import {
  ANNOTATION,
  canSetAt,
  INITIAL_VALUE,
  numberAt,
  type PathEdit,
  setAt,
  valueAt,
} from '../../resource/index.ts';
import { beginCorrection, type Correction, finishCorrection } from '../correction.ts';
import { initialValueOf } from '../creation.ts';
import type { PendingInitialValue } from '../edit-kinds.ts';
import { exactSum, shownSum, termsOf } from '../exact-sum.ts';
import { type ItemState, parseItem, visiblePut } from '../item-state.ts';
import { joinParts } from '../lineage-parts.ts';
import type { StoredPut } from '../register.ts';

/**
 * For an item that an upsert created after searching by a unique key: that key's name, and a body with the
 * values that it searched for. Undefined once the upsert's merge state is collected.
 */
export function uniqueUpsertOf(
  state: ItemState,
): { readonly uniqueKey: string; readonly body: Uint8Array } | undefined {
  const { uniqueKey, body } = state.history?.steps[0]?.creation ?? {};
  if (uniqueKey !== undefined && body !== undefined) return { uniqueKey, body };
  const initial = uniqueInitialValueOf(state);
  if (initial?.uniqueKey === undefined) return undefined;
  return { uniqueKey: initial.uniqueKey, body: Buffer.from(stringifyJson(initial.value)) };
}

function uniqueInitialValueOf({
  siblings: [best],
  pending = [],
}: ItemState): PendingInitialValue | undefined {
  const initial =
    best?.patch === undefined || best.keeps ? undefined : initialValueOf(pending, best.patch.base);
  return initial?.uniqueKey === undefined ? undefined : initial;
}

/** The winner with the loser's increments, and with the fields that only the loser's updates have set. */
export function absorb(winner: StoredPut, loser: ItemState): Correction {
  const [initial, visible] = [uniqueInitialValueOf(loser), visiblePut(loser)];
  assert(initial !== undefined && visible !== undefined, 'only an upserted item is absorbed');
  const [correction, source] = [beginCorrection(winner), parseItem(visible.body)];
  const { item, edits } = correction;
  // An annotation is taken only with its value: next to the winner's own value, it would change its type.
  const pending = joinParts(loser.pending ?? [], initial.base).toSorted(
    (a, b) => Number(isAnnotation(a)) - Number(isAnnotation(b)),
  );
  for (const edit of pending) {
    if (isAnnotation(edit) && !edits.some((taken) => annotates(edit, taken))) continue;
    const { path } = edit;
    if (edit.kind === INITIAL_VALUE || !canSetAt(item, path, true)) continue;
    const [own, value] = [valueAt(item, path), valueAt(source, path)];
    if (edit.kind === 'count' && (own === undefined || doubleOf(own) !== undefined)) {
      const [by = 0] = exactSum([...edit.terms, ...termsOf(-numberAt(initial.value, path))]);
      edits.push({ kind: 'increment', path, by, from: own ?? 0, makesParents: true });
      setAt(item, path, shownSum(exactSum([...termsOf(own), ...termsOf(by)])));
    } else if (own === undefined && value !== undefined) {
      edits.push({ kind: 'set', path, value, makesParents: true });
      setAt(item, path, cloneJson(value));
    }
  }
  return finishCorrection(correction);
}

type AtPath = Pick<PathEdit, 'path'>;

function isAnnotation({ path }: AtPath): boolean {
  return path.at(-1)?.endsWith(ANNOTATION) === true;
}

function annotates(annotation: AtPath, value: AtPath): boolean {
  return annotation.path.join('.') === value.path.join('.') + ANNOTATION;
}
