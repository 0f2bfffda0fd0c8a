import { asBuffer, type Steps } from '../../base/index.ts';
import { hashAhead, type StoredPut } from '../../partition/index.ts';
import type { Decide, ItemDecision, ItemLocation } from './item-decision.ts';
import type { YieldingWrites } from './patch-condition.ts';
import { LARGE_PATCHED_BYTES, type PatchDecision } from './patch-decision.ts';

const IS_LARGE = Symbol('the patch is decided in steps');

interface SinglePatch<T> {
  readonly place: ItemLocation;
  readonly patch: PatchDecision;
  readonly requestedAtMs: number | undefined;
  readonly commit: (decide: Decide) => Promise<T>;
}

/**
 * Commits one patch. For a large item it decides in steps first. If the item has changed by the commit, that
 * decides again at once, so that the patch does not starve.
 */
export function commitPatch<T>(writes: YieldingWrites, single: SinglePatch<T>): Promise<T> {
  const { place, patch, requestedAtMs, commit } = single;
  const { partition, key } = place;
  const ifSmall: Decide = (visible) => {
    if (visible !== undefined && visible.body.length >= LARGE_PATCHED_BYTES) throw IS_LARGE;
    return patch.decide(visible);
  };
  const decideAhead = async (sinceMs: number): Promise<T> => {
    const seen = partition.isEnded ? undefined : partition.shown(partition.lookup(key));
    if (seen === undefined) return commit(patch.decide);
    const outcome = await writes.finish(decisionSteps(single, seen), sinceMs);
    return commit((visible) => {
      if (visible === undefined || !asBuffer(visible.body).equals(seen.body)) return patch.decide(visible);
      if ('error' in outcome) throw outcome.error;
      return outcome;
    });
  };
  return writes.decide((startMs) =>
    commit(ifSmall).catch((error: unknown) => {
      if (error !== IS_LARGE) throw error;
      return writes.queue.take(`${partition.number} ${key}`, () => decideAhead(requestedAtMs ?? startMs));
    }),
  );
}

function* decisionSteps(
  { place, patch }: SinglePatch<unknown>,
  seen: StoredPut,
): Steps<ItemDecision | { readonly error: unknown }> {
  try {
    const decision = yield* patch.steps(seen);
    const update = decision.intent.kind === 'put' ? decision.intent.update : undefined;
    if (update !== undefined && place.partition.replay.isOn()) yield* hashAhead(seen.body, update.program);
    return decision;
  } catch (error) {
    return { error };
  }
}
