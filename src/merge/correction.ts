/**
 * Patches that a region writes by itself, without a client, to repair the result of a merge: for example, to
 * take back an increment that two regions both executed for one retried command. A *correction* is logged and
 * replicated like any other write. This file only computes its text and edits.
 */
import { asBuffer, doubleOf, type JsonObject, stringifyJson } from '../base/index.ts';
import { sameDot } from '../causality/index.ts';
import {
  isAtOrAbove,
  isSamePath,
  type PathEdit,
  SYSTEM_PROPERTIES,
  setAt,
  type UpdateProgram,
  valueAt,
  withoutSystemProperties,
} from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import { exactSum, shownSum, termsOf } from './exact-sum.ts';
import { type ItemState, isInLineage, parseItem, visiblePut } from './item-state.ts';
import type { Patch } from './operation.ts';
import type { StoredPut } from './register.ts';

export interface Correction {
  /** The corrected item, without system properties. */
  readonly text: string;
  readonly rid: string;
  readonly self: string;
  /** Undefined for a full write. */
  readonly edits: PathEdit[] | undefined;
  /** The item's own time to live, if the correction has computed it again. */
  readonly ttl?: number | undefined;
  /** In place of edits, for an item with a history. */
  readonly program?: UpdateProgram;
  /** The write number of this region's update that the correction cancels. */
  readonly cancels?: number;
  /** Asks for a compaction of the item's history; see replay/compaction.ts. */
  readonly isCompaction?: true;
}

/** A patch that writes `put` again, byte for byte. */
export function rewriteOf({ body }: StoredPut): Correction {
  const [rid, self] = [String(valueInBody(body, ['_rid'])), String(valueInBody(body, ['_self']))];
  return { text: withoutSystemProperties(asBuffer(body)), rid, self, edits: [] };
}

type DraftCorrection = Pick<Correction, 'rid' | 'self'> & {
  readonly item: JsonObject;
  readonly edits: PathEdit[];
};

/** @internal */
export function finishCorrection({ item, ...rest }: DraftCorrection): Correction {
  return { ...rest, text: stringifyJson(item) };
}

/** @internal A correction of `put` that changes nothing yet. */
export function beginCorrection(put: StoredPut): DraftCorrection {
  const item = parseItem(put.body);
  const [rid, self] = [String(item._rid), String(item._self)];
  for (const name of SYSTEM_PROPERTIES) delete item[name];
  return { item, rid, self, edits: [] };
}

/**
 * Subtracts the increments of `patch` that took effect when it turned `before` into `after`.
 * Undefined if none did: the patch lost, or its numbers had been replaced.
 */
export function withoutIncrementsOf(
  patch: Patch,
  before: ItemState,
  after: ItemState,
): Correction | undefined {
  const [old, now] = [visiblePut(before), visiblePut(after)];
  const isOfLineage = (put: StoredPut) => isInLineage(put) && sameDot(put.patch.base, patch.base);
  if (old === undefined || now === undefined || !isOfLineage(old) || !isOfLineage(now)) return undefined;
  const termsAt = ({ body }: StoredPut, { path }: PathEdit) => termsOf(valueInBody(body, path));
  const tookEffect = (edit: PathEdit) =>
    exactSum([...termsAt(now, edit), ...negated(termsAt(old, edit))])[0] !== 0;
  return subtracted(
    now,
    patch.edits.filter((edit) => edit.kind === 'increment' && tookEffect(edit)),
  );
}

/** @internal Subtracts those of the increments whose numbers the item's patches have only added to. */
export function withoutCounted(state: ItemState, increments: readonly PathEdit[]): Correction | undefined {
  const now = increments.length === 0 ? undefined : visiblePut(state);
  if (now === undefined || !isInLineage(now)) return undefined;
  const own = state.pending?.filter(({ base }) => sameDot(base, now.patch.base)) ?? [];
  const isCounted = ({ path }: PathEdit) => {
    const counters = own.flatMap((one) => (one.kind === 'count' && isSamePath(one.path, path) ? one : []));
    const origins = new Set(counters.flatMap((one) => one.increments).map(({ origin }) => origin));
    return origins.size > 1 && !own.some((one) => one.kind === 'placed' && isAtOrAbove(one.path, path));
  };
  return subtracted(now, increments.filter(isCounted));
}

function subtracted(put: StoredPut, increments: readonly PathEdit[]): Correction | undefined {
  const correction = beginCorrection(put);
  const { item, edits } = correction;
  for (const edit of increments) {
    const { path } = edit;
    const from = valueAt(item, path);
    if (edit.kind !== 'increment' || doubleOf(from) === undefined) continue;
    const by = negated(termsOf(edit.by));
    edits.push({ ...edit, by: shownSum(by), from });
    setAt(item, path, shownSum(exactSum([...termsOf(from), ...by])));
  }
  return edits.length > 0 ? finishCorrection(correction) : undefined;
}

function negated(terms: readonly number[]): number[] {
  return terms.map((term) => -term);
}
