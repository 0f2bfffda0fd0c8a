/**
 * Lets the expressions of one command yield to other requests (decision 211).
 *
 * An *evaluation step* is synchronous code without side effects that evaluates expressions, such as the
 * projection of one document. If those take long, the step is aborted with `Deferred`. The evaluator finishes
 * the expression in slices and repeats the step, whose expressions then take their results from a journal.
 * An expression that calls JavaScript is deferred in the same way, until the sandbox has answered.
 */
import { finish, type Steps, WORK_PER_TURN, WORK_PER_UNIT, type WorkBudget } from '../../../base/index.ts';
import { type Doc, type MaybeValue, unsupported, type Value } from '../bson/index.ts';
import { Evaluation, type Expression, type Program, SUSPENDED } from './evaluation.ts';

/** The work of expressions between two offers to yield. Most steps need far less. */
const SLICE_WORK = 4 * WORK_PER_TURN;
/** What a step costs apart from its expressions. */
const STEP_WORK = 1_024;

interface Outcome {
  /** Identifies the expression, which a repeated step may compile again. */
  readonly spec: MaybeValue;
  readonly value: MaybeValue;
  readonly error: unknown;
}

/** The outcomes of a step's expressions, in the order of their calls. */
type Journal = Outcome[];

/** Aborts a step. Once `advance` has returned true, repeat the step with the same input and journal. */
export class Deferred extends Error {
  /** Evaluates the expression for about `workMax`. */
  readonly advance: (workMax: number) => boolean;
  readonly evaluation: Pick<Evaluation, 'wait'>;

  constructor(evaluation: Evaluation, advance: Deferred['advance']) {
    super('an expression is evaluated in slices');
    this.evaluation = evaluation;
    this.advance = advance;
  }
}

/**
 * Aborts the body of a write, which cannot wait for a script. Await `finish`, which runs the step to its end,
 * and then write again, with this error passed to `steps`. If the item is unchanged, that step need not wait.
 */
export class Postponed extends Error {
  readonly #item: Buffer | undefined;
  readonly #journal: Journal;
  readonly finish: () => Promise<void>;

  constructor(item: Buffer | undefined, journal: Journal, finish: Postponed['finish']) {
    super('a write waits for a script');
    this.#item = item;
    this.#journal = journal;
    this.finish = finish;
  }

  journalFor(item: Buffer | undefined): Journal {
    return item === this.#item || (item && this.#item?.equals(item)) ? this.#journal : [];
  }
}

/** The evaluator whose step is running. Steps are synchronous, so there is at most one. */
let stepping: Evaluator | undefined;

const NO_ROOT: Doc = new Map();

/**
 * Computes a value that is no expression. A step journals it like one, under `spec`. It may be suspended in
 * `indexWhere` and `passesInSteps`. `compute` is then called again, and skips the iterations that had ended.
 */
export function resumably<T>(spec: MaybeValue, compute: () => T): T {
  if (stepping === undefined || Evaluation.running !== undefined) return compute();
  const program: Program = { expression: compute as Expression, evaluation: undefined };
  return stepping.resultOf(spec, new Evaluation(program, NO_ROOT)) as T;
}

/** Runs code that was written for `resumably` as steps, outside any command. */
export function* resumableSteps<T>(compute: () => T): Steps<T> {
  const evaluation = new Evaluation({ expression: compute as Expression, evaluation: undefined }, NO_ROOT);
  for (;;) {
    const value = evaluation.resume(SLICE_WORK);
    if (value !== SUSPENDED) return value as T;
    yield;
  }
}

type MemberTest<T> = (member: T, index: number) => boolean;

/** `findIndex`, `some` and `every` for code that runs `resumably`. */
export const indexWhere = <T>(list: readonly T[], test: MemberTest<T>): number =>
  Evaluation.running?.findIndex(list, test) ?? list.findIndex(test);
export const somePass = <T>(list: readonly T[], test: MemberTest<T>): boolean => indexWhere(list, test) >= 0;
export const allPass = <T>(list: readonly T[], test: MemberTest<T>): boolean =>
  Evaluation.running ? !somePass(list, (member, at) => !test(member, at)) : list.every(test);

/** `flatMap` for code that runs `resumably`. */
export function gathered<T, R>(
  list: readonly T[],
  resultsOf: (member: T, index: number) => readonly R[],
): R[] {
  const results = Evaluation.running?.loop<R[]>([]).result ?? [];
  indexWhere(list, (member, at) => {
    for (const result of resultsOf(member, at)) results.push(result);
    return false;
  });
  return results;
}

/** Counts the work of `compute`, which code that runs `resumably` then does not repeat. */
export const computedOnce = <T>(work: number, compute: () => T): T =>
  Evaluation.running ? Evaluation.running.once(work, compute) : compute();

/**
 * Runs steps between which code that runs `resumably` may be suspended. Their result is not computed again.
 */
export function inSteps<T>(steps: Steps<T>): T {
  const { running } = Evaluation;
  return running ? (running.call(() => running.finish(steps) as MaybeValue, NO_ROOT) as T) : finish(steps);
}

/** Runs a pass over a large value, which a step defers and journals under `name`. */
export function deferrable<T>(name: string, steps: Steps<T>): T {
  return resumably(name, () => inSteps(steps));
}

/** Runs a costly test, which a step may defer. `work` is that of `start`. */
export function passesInSteps(work: number, start: () => boolean | Steps<boolean>): boolean {
  if (Evaluation.running !== undefined) return Evaluation.running.decide(work, start);
  const test = start();
  if (typeof test === 'boolean') return test;
  return resumably(work, () => Evaluation.running?.finish(test) ?? finish(test));
}

/** The result of a script, for code that runs `resumably`. */
export function awaited(start: () => Promise<MaybeValue>): MaybeValue {
  if (Evaluation.running === undefined) throw unsupported('JavaScript in this place');
  return Evaluation.running.awaited(start);
}

/** Returns `value`, or in a repeated step the one that its first attempt gave here. */
export const keptAcrossAttempts = <T extends Value>(spec: Value, value: T): T => resumably(spec, () => value);

export class Evaluator {
  readonly budget: WorkBudget;
  /** Set while a step runs. */
  #journal: Journal | undefined;
  #position = 0;
  #workLeft = 0;

  constructor(budget: WorkBudget) {
    this.budget = budget;
  }

  /** Runs a step. The result is a promise if the step is long, or if it is time to yield. */
  run<Input, T>(step: (input: Input) => T, input: Input): T | Promise<T> {
    const result = this.runAtOnce(step, input);
    return result instanceof Promise ? result : (this.budget.spend(STEP_WORK)?.then(() => result) ?? result);
  }

  /** Like `run`, but a short step never yields, so concurrent callers keep their order. */
  runAtOnce<Input, T>(step: (input: Input) => T, input: Input): T | Promise<T> {
    const journal: Journal = [];
    try {
      return this.attempt(step, input, journal);
    } catch (error) {
      if (!(error instanceof Deferred)) throw error;
      return this.#repeat(() => this.attempt(step, input, journal), error);
    }
  }

  /** A step on a stored item as the body of a write, whose runner decides when to yield. @throws Postponed */
  *steps<Item extends Buffer | undefined, T>(
    step: (item: Item) => T,
    item: Item,
    earlier?: Postponed,
  ): Steps<T> {
    const journal = earlier?.journalFor(item) ?? [];
    const attempt = () => this.attempt(step, item, journal);
    for (;;) {
      try {
        return attempt();
      } catch (error) {
        if (!(error instanceof Deferred)) throw error;
        do {
          if (error.evaluation.wait !== undefined)
            throw new Postponed(item, journal, () => this.#rehearse(attempt, error));
          yield;
        } while (!error.advance(WORK_PER_TURN));
      }
    }
  }

  /** An error of the step counts only if the next write meets it again. The turn throws after a timeout. */
  async #rehearse(attempt: () => unknown, deferred: Deferred): Promise<void> {
    await this.#repeat(attempt, deferred).catch(() => undefined);
    await this.budget.turn();
  }

  /** The result of a step; undefined if its expressions take about as long as a commit of its own would. */
  ifQuick<Input, T>(step: (input: Input) => T, input: Input): T | undefined {
    try {
      return this.attempt(step, input, [], WORK_PER_UNIT);
    } catch (error) {
      if (error instanceof Deferred) return undefined;
      throw error;
    }
  }

  /** Runs a step for each input. */
  async map<Input, T>(step: (input: Input) => T, inputs: readonly Input[]): Promise<T[]> {
    const results: T[] = [];
    for (const input of inputs) {
      const result = this.run(step, input);
      results.push(result instanceof Promise ? await result : result);
    }
    return results;
  }

  async filter<Input>(test: (input: Input) => boolean, inputs: readonly Input[]): Promise<Input[]> {
    const verdicts = await this.map(test, inputs);
    return inputs.filter((_, at) => verdicts[at]);
  }

  /** Runs a step once. @throws Deferred once its expressions have done `workMax`. */
  attempt<Input, T>(step: (input: Input) => T, input: Input, journal: Journal, workMax = SLICE_WORK): T {
    stepping = this;
    this.#journal = journal;
    this.#position = 0;
    // Each repeat may do as much new work as it costs to get there, so that the total stays linear.
    this.#workLeft = workMax + (journal.length * STEP_WORK) / 4;
    try {
      return step(input);
    } finally {
      stepping = undefined;
      this.#journal = undefined;
    }
  }

  /** The value of an expression. Outside of a step it cannot be deferred. */
  resultOf(spec: MaybeValue, evaluation: Evaluation): MaybeValue {
    const journal = this.#journal;
    if (journal === undefined) return this.#slice(evaluation, Infinity) as MaybeValue;
    const position = this.#position++;
    // A repeated step may take another branch.
    if (position < journal.length && journal[position]?.spec !== spec) journal.length = position;
    if (position === journal.length && !this.#advance(journal, spec, evaluation, this.#workLeft))
      throw new Deferred(evaluation, (workMax) => this.#advance(journal, spec, evaluation, workMax));
    const { value, error } = journal[position] as Outcome;
    if (error !== undefined) throw error;
    return value;
  }

  async #repeat<T>(attempt: () => T, first: Deferred): Promise<T> {
    for (let deferred = first; ;) {
      do {
        const { wait } = deferred.evaluation;
        if (wait !== undefined) await wait();
        await this.budget.turn();
      } while (!deferred.advance(SLICE_WORK));
      try {
        return attempt();
      } catch (error) {
        if (!(error instanceof Deferred)) throw error;
        deferred = error;
      }
    }
  }

  /** Runs one slice. Returns whether the evaluation has ended, with its outcome in the journal. */
  #advance(journal: Journal, spec: MaybeValue, evaluation: Evaluation, workMax: number): boolean {
    try {
      const value = this.#slice(evaluation, workMax);
      if (value === SUSPENDED) return false;
      journal.push({ spec, value, error: undefined });
    } catch (error) {
      journal.push({ spec, value: undefined, error });
    }
    return true;
  }

  #slice(evaluation: Evaluation, workMax: number): MaybeValue | typeof SUSPENDED {
    const value = evaluation.resume(workMax);
    this.#workLeft -= evaluation.work;
    this.budget.add(evaluation.work);
    return value;
  }
}
