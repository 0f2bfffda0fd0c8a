/**
 * Two regions executed the same retried command, and one of them undoes its own. The item merges by replay:
 * it keeps its recent updates as *replay steps*, each a program of instructions (history.ts).
 */

import { isDeepStrictEqual } from 'node:util';
import { finish } from '../../base/index.ts';
import { type Dot, sameDot } from '../../causality/index.ts';
import {
  type Instruction,
  type Interpreters,
  negateAmount,
  type UpdateProgram,
} from '../../resource/index.ts';
import { valueInBody } from '../body-value.ts';
import type { Correction } from '../correction.ts';
import { type ItemState, visiblePut } from '../item-state.ts';
import type { Update } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { replay } from './derive.ts';
import { hasAddresses, interferes } from './history.ts';
import { ReplayedItem } from './replayed-item.ts';

/** The correction that runs the program on `visible`. It changes nothing if the program fails. */
function corrected(visible: StoredPut, program: UpdateProgram, interpreters: Interpreters): Correction {
  const { language } = program;
  const item = new ReplayedItem(visible.body, interpreters);
  const instructions = finish(item.run(program)) ? program.instructions : [];
  const { text, ttl } = finish(item.finish());
  return {
    text: text.toString(),
    ttl,
    ...finish(item.links()),
    edits: [],
    program: { language, instructions },
  };
}

/**
 * Cancels the update `own`, which repeated `update` of another region. Applying `update` turned `before` into
 * `after`. Sums are subtracted, because a run or a full write may already include them. Undefined if the
 * repeat had no effect to undo.
 */
export function withoutRepeat(
  { update: { program }, own }: { readonly update: Update; readonly own: Dot },
  before: ItemState,
  after: ItemState,
  interpreters: Interpreters,
): Correction | undefined {
  const [old, now, history] = [visiblePut(before), visiblePut(after), after.history];
  if (old === undefined || now === undefined || history === undefined) return undefined;
  // Indexes into arrays rest on the steps that their writers saw. A revision keeps those of the retry.
  if (history.steps.some(hasAddresses)) return undefined;
  const { language } = program;
  const steps = history.steps.filter(({ dot, run }) => run !== undefined || !sameDot(dot, own));
  // A later `$mul` or `$max` has used the sum, so a subtraction would not undo it.
  const usesResult = (one: Instruction) =>
    one.effect !== 'assign' && program.instructions.some((repeated) => interferes(one, repeated));
  if (
    steps.length < history.steps.length &&
    steps.some((step) => step.program.instructions.some(usesResult))
  ) {
    const kept = steps.map((step) => (step.context.covers(own) ? { ...step, checkpoint: undefined } : step));
    const result = replay({ ...history, steps: kept }, kept, interpreters);
    if (result?.incarnation === now.incarnation)
      return { ...corrected(result, { language, instructions: [] }, interpreters), cancels: own.n };
  }
  const tookEffect = ({ paths: [path = []] }: Instruction) =>
    !isDeepStrictEqual(valueInBody(old.body, path), valueInBody(now.body, path));
  const instructions = program.instructions.flatMap((one) =>
    one.amount !== undefined && tookEffect(one) ? { ...one, amount: negateAmount(one.amount) } : [],
  );
  return instructions.length === 0 ? undefined : corrected(now, { language, instructions }, interpreters);
}
