/**
 * An *idle* update changed nothing in its region. It is a step like any other (history.ts), because it may
 * change what a concurrent write leaves. But it does not renew the item: its put keeps the body that it
 * found, with the `_etag`, and the `_ts` from which a time to live counts.
 */
import { asBuffer, finish } from '../../base/index.ts';
import {
  etagWithin,
  type Instruction,
  type Interpreters,
  timestampWithin,
  type UpdateProgram,
} from '../../resource/index.ts';
import { type ItemState, secondsOf } from '../item-state.ts';
import type { StoredPut } from '../register.ts';
import type { Part } from './parts.ts';
import { ReplayedItem } from './replayed-item.ts';

/** The etag that an idle update found and kept. Undefined for any other write. */
export function keptEtagOf({ isIdle, body }: Pick<StoredPut, 'isIdle' | 'body'>): string | undefined {
  return isIdle && etagWithin(body);
}

/** The `_ts` of a replay that ends with an idle update: that of the last other write. */
export function keptTimestamp(base: StoredPut | undefined, parts: readonly Part[]): number {
  const last = parts.findLast(({ step }) => step.program.isIdle !== true);
  const own = secondsOf(last?.turn ?? 0);
  if (base === undefined) return own;
  return Math.max(own, last && !base.isIdle ? secondsOf(base.time) : timestampWithin(asBuffer(base.body)));
}

/**
 * False if the last update has its turn in a later second than its time, as after a write by a fast clock.
 * `keptTimestamp` would then depend on whether a region has folded that update.
 */
export function mayKeepVersion({ history, siblings: [visible] }: ItemState): boolean {
  return visible !== undefined && secondsOf(history?.lastTurn ?? 0) <= secondsOf(visible.time);
}

/** The program without the instructions that would change this version of the item. */
export function idlePartOf(
  { language, instructions }: UpdateProgram,
  { body }: StoredPut,
  interpreters: Interpreters,
): UpdateProgram {
  const textAfter = (some: readonly Instruction[]): string | undefined => {
    const item = new ReplayedItem(body, interpreters);
    return finish(item.run({ language, instructions: some }))
      ? finish(item.finish()).text.toString()
      : undefined;
  };
  const text = textAfter([]);
  if (textAfter(instructions) === text) return { language, instructions };
  return { language, instructions: instructions.filter((one) => textAfter([one]) === text) };
}
