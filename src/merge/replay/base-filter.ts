/**
 * An update and a full write (a replace) of one item may be concurrent. Replay then runs the update, a
 * *replay step*, on top of the full write, the *merge base*. An instruction is dropped if the full write
 * changed its path, and applies otherwise. For example, if the replace changed only /name, a concurrent "set
 * /name, add 1 to /n" still adds 1. A create changes nothing, so the updates of a create that lost apply to
 * the winner. An instruction on the whole item applies only if it is later than the base, as a full write
 * would.
 *
 * An *update run* is repeats of one update that share a step, with their amounts summed. A full write's
 * `Overwrite` record lists the paths that it changed, and how much of each run its body already includes.
 */
import {
  asBuffer,
  type Json,
  type JsonObject,
  parseExact,
  parseSteps,
  type Steps,
} from '../../base/index.ts';
import { sameDot } from '../../causality/index.ts';
import {
  hashOfValue,
  type Instruction,
  isAtOrAbove,
  isSamePath,
  valueAt,
  valueHashSteps,
} from '../../resource/index.ts';
import { dotsOf, parseItem } from '../item-state.ts';
import type { IncludedUpdate, Overwrite } from '../operation.ts';
import type { StoredPut } from '../register.ts';
import type { BaseKnowledge } from './elements/search.ts';
import { firstDotOf, hasAddresses, lastTurnOf, overlaps, type Stamped, type Step } from './history.ts';

/** Whether the base has changed a path, as first decided from a step's hash. */
interface Verdict {
  readonly path: readonly string[];
  readonly isChanged: boolean;
}

/** What the base leaves of a step's instructions. */
export interface Filtered {
  readonly kept: readonly Instruction[];
  readonly dropped: readonly Instruction[];
  /** Whether a dropped instruction is a lost change. One that a later update has overwritten is not. */
  readonly isLost: boolean;
  /** For the arrays that the step has addresses in. */
  readonly base: BaseKnowledge;
}

const NONE: readonly Instruction[] = [];
const KNOWLEDGE: readonly BaseKnowledge[] = ['seen', 'alike', 'changed', 'moved'];

export class BaseFilter {
  readonly #base: StoredPut | undefined;
  readonly #overwrite: (Overwrite & Stamped) | undefined;
  /** By the first name of the path. */
  readonly #verdicts = new Map<string | undefined, Verdict[]>();
  readonly #included = new Map<string | undefined, IncludedUpdate[]>();
  #item: JsonObject | undefined;
  readonly #hashes = new Map<Json | undefined, number>();

  constructor(base: StoredPut | undefined, overwrite: (Overwrite & Stamped) | undefined) {
    this.#base = base;
    this.#overwrite = overwrite;
    for (const update of overwrite?.included ?? []) {
      const own = this.#included.get(update.path[0]) ?? [];
      this.#included.set(update.path[0], own);
      own.push(update);
    }
  }

  /**
   * Whether the base is a full write that the step had not seen. A base with `patch` results from operators.
   */
  isConcurrent({ context }: Step): boolean {
    const base = this.#base;
    return base !== undefined && base.patch === undefined && !context.covers(base.dot);
  }

  /** Parses and hashes what `apply` will compare of a large base. */
  *prepare(steps: readonly Step[]): Steps<void> {
    if (this.#base === undefined || this.#overwrite?.changes !== undefined) return;
    for (const { program } of steps.filter((step) => this.isConcurrent(step)))
      for (const path of program.instructions.flatMap(({ paths }) => paths)) {
        this.#item ??= yield* parseSteps(asBuffer(this.#base.body), { parse: parseExact });
        const value = valueAt(this.#item, path);
        if (path.length > 0 && typeof value === 'object' && !this.#hashes.has(value))
          this.#hashes.set(value, yield* valueHashSteps(value));
      }
  }

  /** Call it once for each step, in the order of turns. */
  apply(step: Step): Filtered {
    const base = this.#base;
    if (base !== undefined && this.isConcurrent(step)) return this.#filtered(base, step);
    const isUnseen = base && hasAddresses(step) && !dotsOf(base).every((dot) => step.context.covers(dot));
    return {
      kept: step.program.instructions,
      dropped: NONE,
      isLost: false,
      base: isUnseen ? 'moved' : 'seen',
    };
  }

  /** The base includes a run up to the write `n`, and so has these sums of its additions. */
  includedPrefixOf(step: Step): { readonly n: number; readonly amounts: readonly string[] } {
    const overwrite = this.isConcurrent(step) ? this.#overwrite : undefined;
    const prefix = overwrite?.runs.find(({ first }) => sameDot(first, firstDotOf(step)));
    const amounts = prefix?.amounts.filter((amount) => amount !== '') ?? [];
    return { n: overwrite?.context.get(step.dot.origin) ?? 0, amounts };
  }

  #filtered(base: StoredPut, step: Step): Filtered {
    const { instructions, version } = step.program;
    const outlivesCreate =
      version !== undefined &&
      step.incarnation !== base.incarnation &&
      this.#overwrite?.changes === undefined;
    const [kept, dropped]: [Instruction[], Instruction[]] = [[], []];
    let [hashed, isLost, worst] = [0, false, KNOWLEDGE.indexOf('alike')];
    for (const instruction of instructions) {
      const { paths, effect, addresses } = instruction;
      if (paths[0]?.length === 0) {
        hashed++;
        const isLater = lastTurnOf(step) > base.time;
        (isLater ? kept : dropped).push(instruction);
        isLost ||= !isLater;
        continue;
      }
      const differs = paths
        .map((path) => this.#isChanged(base, step, path, step.foundHashes[hashed++]))
        .includes(true);
      const unseen = version === undefined ? [] : paths.flatMap((path) => this.#unseenUpdates(step, path));
      // An assignment cannot be ordered before the updates inside the base, and must not undo later ones.
      const later = effect === 'assign' ? unseen.filter(({ turn }) => turn > lastTurnOf(step)) : [];
      if (later.length > 0 || (differs && !outlivesCreate)) {
        dropped.push(instruction);
        isLost ||= !later.some(
          ({ kind, path }) => kind === 'assignment' && isAtOrAbove(path, paths[0] ?? []),
        );
        continue;
      }
      kept.push(instruction);
      if (addresses) worst = Math.max(worst, KNOWLEDGE.indexOf(differs ? 'moved' : this.#knowledge(unseen)));
    }
    return { kept, dropped, isLost, base: KNOWLEDGE[worst] as BaseKnowledge };
  }

  /** The updates of a path that the base includes, and that the step had not seen. */
  #unseenUpdates({ context }: Step, path: readonly string[]): IncludedUpdate[] {
    return (this.#included.get(path[0]) ?? []).filter(
      (one) => !context.covers(one.by) && overlaps(one.path, path),
    );
  }

  #knowledge(unseen: readonly IncludedUpdate[]): BaseKnowledge {
    const isUnrecorded = this.#overwrite !== undefined && this.#overwrite.included === undefined;
    if (isUnrecorded || unseen.some(({ kind }) => kind !== 'other')) return 'moved';
    return unseen.length > 0 ? 'changed' : 'alike';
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
    const value = valueAt(this.#item, path);
    const isChanged =
      earlier.length > 0
        ? earlier.some((verdict) => verdict.isChanged)
        : foundHash !== undefined && foundHash !== (this.#hashes.get(value) ?? hashOfValue(value));
    if (!earlier.some((verdict) => isSamePath(verdict.path, path))) verdicts.push({ path, isChanged });
    this.#verdicts.set(path[0], verdicts);
    return isChanged;
  }
}
