import { LARGE_TEXT_BYTES, type Steps } from '../../base/index.ts';
import { compareAhead, hashAhead } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { ChunkSharing } from '../history/chunk-sharing.ts';
import type { UniqueIndex } from '../unique/unique-index.ts';
import type { Touched } from './item-draft.ts';
import type { ReplayRules } from './replay-rules.ts';

interface Planner {
  readonly replay: ReplayRules;
  readonly unique: UniqueIndex | undefined;
  readonly chunks: Pick<ChunkSharing, 'hashAhead'>;
}

/** A transaction that replaces fewer bytes compares them in its commit. */
const COMPARED_AT_ONCE_BYTES = LARGE_TEXT_BYTES / 4;

/**
 * Computes in steps what the commit will need to know of the replaced items. The drafts carry the results,
 * and the commit computes any that is missing or outdated.
 */
export function* planAhead(
  items: ReadonlyMap<ItemKey, Touched>,
  { replay, unique, chunks }: Planner,
): Steps<void> {
  let bytes = 0;
  for (const [key, touched] of items) {
    const { before, initial, intent, shown, update } = touched;
    if (initial === undefined || intent === undefined || shown === undefined) continue;
    bytes += Math.max(initial.body.length, shown.body.length);
    if (bytes < COMPARED_AT_ONCE_BYTES) continue;
    yield;
    unique?.valuesOf(key, initial.body);
    const history = before?.state.history;
    if (update !== undefined && (history !== undefined || replay.isOn()))
      touched.ahead = yield* hashAhead(initial.body, update.program);
    else if (history?.steps.length) touched.ahead = yield* compareAhead(initial.body, shown.body);
    yield* chunks.hashAhead(shown.body);
  }
}
