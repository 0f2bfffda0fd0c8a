/**
 * An update and a full write (a replace) of one item may be concurrent. Replay then runs the update, a
 * *step*, on top of the full write, the *base*. An instruction is dropped if the full write changed its path,
 * and applies otherwise. For example, if the replace changed only /name, a concurrent "set /name, add 1 to
 * /n" still adds 1.
 *
 * A *run* is repeats of one update that share a step, with their amounts summed. A full write's `Overwrite`
 * record lists the paths that it changed, and how much of each run its body already includes.
 */
import type { JsonObject } from '../../base/index.ts';
import { sameDot } from '../../causality/index.ts';
import { addAmounts, type Instruction, isSamePath, negateAmount, valueAt } from '../../resource/index.ts';
import { parseItem } from '../item-state.ts';
import type { Overwrite } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import { firstDotOf, overlaps, type Step } from './history.ts';
import { hashOfValue } from './value-changes.ts';

/** Whether the base has changed a path, as first decided from a step's hash. */
interface Verdict {
  readonly path: readonly string[];
  readonly isChanged: boolean;
}

export class BaseFilter {
  readonly #base: StoredPut | undefined;
  readonly #overwrite: Overwrite | undefined;
  /** By the first name of the path. */
  readonly #verdicts = new Map<string | undefined, Verdict[]>();
  #item: JsonObject | undefined;

  constructor(base: StoredPut | undefined, overwrite: Overwrite | undefined) {
    this.#base = base;
    this.#overwrite = overwrite;
  }

  /**
   * Whether the base is a full write that the step had not seen. A base with `patch` results from operators.
   */
  isConcurrent({ context }: Step): boolean {
    const base = this.#base;
    return base !== undefined && base.patch === undefined && !context.covers(base.dot);
  }

  /**
   * The step's instructions without those whose paths the base has changed, and without the part of a run
   * that the base includes. Call it once for each step, in the order of turns.
   */
  instructionsOf(step: Step): readonly Instruction[] {
    const base = this.#base;
    if (base === undefined || !this.isConcurrent(step)) return step.program.instructions;
    const prefix = step.run && this.#overwrite?.runs.find(({ first }) => sameDot(first, firstDotOf(step)));
    let hashed = 0;
    return step.program.instructions.flatMap((instruction, at) => {
      const verdicts = instruction.paths.map((path) =>
        this.#isChanged(base, step, path, step.foundHashes[hashed++]),
      );
      if (verdicts.includes(true)) return [];
      const [amount, included] = [instruction.amount, prefix?.amounts[at]];
      return amount && included
        ? { ...instruction, amount: addAmounts(amount, negateAmount(included)) }
        : instruction;
    });
  }

  /**
   * Most full writes do not list their changes, which would cost two parses each. In that case the first step
   * that touches a path has the hash of the value that the full write replaced. Later steps share its
   * verdict.
   */
  #isChanged(base: StoredPut, step: Step, path: readonly string[], foundHash: number | undefined): boolean {
    const changes = this.#overwrite?.changes;
    if (changes !== undefined)
      return changes.some((change) => !step.context.covers(change.by) && overlaps(change.path, path));
    const verdicts = this.#verdicts.get(path[0]) ?? [];
    const earlier = verdicts.filter((verdict) => overlaps(verdict.path, path));
    this.#item ??= parseItem(base.body);
    const isChanged =
      earlier.length > 0
        ? earlier.some((verdict) => verdict.isChanged)
        : foundHash !== undefined && foundHash !== hashOfValue(valueAt(this.#item, path));
    if (!earlier.some((verdict) => isSamePath(verdict.path, path))) verdicts.push({ path, isChanged });
    this.#verdicts.set(path[0], verdicts);
    return isChanged;
  }
}
