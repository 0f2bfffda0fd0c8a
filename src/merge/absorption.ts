/** Combines two items that concurrent upserts created for one unique value, each with a generated id. */
import { assert, cloneJson, doubleOf, stringifyJson } from '../base/index.ts';
import {
  ANNOTATION,
  canSetAt,
  type Interpreters,
  numberAt,
  type PathEdit,
  setAt,
  valueAt,
} from '../resource/index.ts';
import { beginCorrection, type Correction, finishCorrection } from './correction.ts';
import { seedOf } from './creation.ts';
import type { PendingSeed } from './edit-kinds.ts';
import { exactSum, shownSum, termsOf } from './exact-sum.ts';
import { type ItemState, parseItem, visiblePut } from './item-state.ts';
import { joinParts } from './lineage-parts.ts';
import type { StoredPut } from './register.ts';
import { absorbSteps } from './replay/corrections.ts';

/**
 * For an item that an upsert created after searching by a unique key: that key's name, and a body with the
 * values that it searched for. Undefined once the upsert's merge state is collected.
 */
export function uniqueUpsertOf(
  state: ItemState,
): { readonly uniqueKey: string; readonly body: Uint8Array } | undefined {
  const { uniqueKey, body } = state.history?.steps[0]?.creation ?? {};
  if (uniqueKey !== undefined && body !== undefined) return { uniqueKey, body };
  const seed = uniqueSeedOf(state);
  if (seed?.uniqueKey === undefined) return undefined;
  return { uniqueKey: seed.uniqueKey, body: Buffer.from(stringifyJson(seed.value)) };
}

function uniqueSeedOf({ siblings: [best], pending = [] }: ItemState): PendingSeed | undefined {
  const seed = best?.patch === undefined || best.keeps ? undefined : seedOf(pending, best.patch.base);
  return seed?.uniqueKey === undefined ? undefined : seed;
}

/** The winner with the loser's increments, and with the fields that only the loser's updates have set. */
export function absorb(winner: StoredPut, loser: ItemState, interpreters: Interpreters): Correction {
  const replayed = loser.history && absorbSteps(winner, loser.history, interpreters);
  if (replayed !== undefined) return replayed;
  const [seed, visible] = [uniqueSeedOf(loser), visiblePut(loser)];
  assert(seed !== undefined && visible !== undefined, 'only an upserted item is absorbed');
  const [correction, source] = [beginCorrection(winner), parseItem(visible.body)];
  const { item, edits } = correction;
  // An annotation is taken only with its value: next to the winner's own value, it would change its type.
  const pending = joinParts(loser.pending ?? [], seed.base).toSorted(
    (a, b) => Number(isAnnotation(a)) - Number(isAnnotation(b)),
  );
  for (const edit of pending) {
    if (isAnnotation(edit) && !edits.some((taken) => annotates(edit, taken))) continue;
    const { path } = edit;
    if (edit.kind === 'seed' || !canSetAt(item, path, true)) continue;
    const [own, value] = [valueAt(item, path), valueAt(source, path)];
    if (edit.kind === 'count' && (own === undefined || doubleOf(own) !== undefined)) {
      const [by = 0] = exactSum([...edit.terms, ...termsOf(-numberAt(seed.value, path))]);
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
