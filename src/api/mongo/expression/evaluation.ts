/**
 * One evaluation of an expression, which can be suspended and resumed (decision 211).
 *
 * Expressions are closures, so only an exception can stop one. The evaluation therefore keeps its own stack:
 * the operands that are known, and the position of each loop. To resume, it calls the expression again, and
 * the stack answers every call up to the place where it stopped. No operator runs twice.
 */
import { type Steps, WORK_PER_TURN } from '../../../base/index.ts';
import { type Doc, fail, type MaybeValue, unsupported } from '../bson/index.ts';

export type Expression = (root: Doc) => MaybeValue;

/** The work of calling an operator, apart from what its operands cost. */
const CALL_WORK = 32;
/**
 * The limit on work outside of finished iterations, which bounds the memory of the operands on the stack. An
 * evaluation that cannot be suspended counts all of its work.
 */
const OPEN_WORK_MAX = 256 * 1024 * 1024;

/** The result of a slice in which the evaluation did not end. */
export const SUSPENDED = Symbol('suspended');
class Suspension extends Error {}
/** Its stack trace is never read, so one instance is shared. */
const SUSPENSION = new Suspension('an evaluation is suspended');
/** Stands on the stack for a call that has not returned. */
const OPEN = Symbol('open');

/** The state of a loop. */
export interface Loop<T> {
  at: number;
  result: T;
  /** The memory that `result` has gained. */
  bytes: number;
  readonly openWork: number;
}

/** An expression, and the evaluation to which its operators now report. */
export interface Program {
  expression: Expression;
  evaluation: Evaluation | undefined;
}

export class Evaluation {
  /** The evaluation whose slice is running. Slices are synchronous, and one never starts another. */
  static running: Evaluation | undefined;
  /** The work of the latest slice. */
  work = 0;
  /** Set if the evaluation is suspended in `awaited`. Call it, and resume once it has ended. */
  wait: (() => Promise<void>) | undefined;
  #workMax = Infinity;
  #openWork = 0;
  readonly #stack: unknown[] = [];
  #height = 0;
  /** The height at which the evaluation was suspended, until it is back there. */
  #resumeHeight = 0;
  readonly #program: Program;
  readonly #root: Doc;

  constructor(program: Program, root: Doc) {
    this.#program = program;
    this.#root = root;
  }

  /** While this holds, operators repeat calls whose work is counted already. */
  get isResuming(): boolean {
    return this.#resumeHeight > 0;
  }

  /** Starts or resumes the evaluation, for about `workMax`. */
  resume(workMax: number): MaybeValue | typeof SUSPENDED {
    this.work = 0;
    this.wait = undefined;
    this.#height = 0;
    this.#workMax = workMax;
    Evaluation.running = this;
    try {
      return this.include(this.#program, this.#root);
    } catch (error) {
      if (error !== SUSPENSION) throw error;
      return SUSPENDED;
    } finally {
      Evaluation.running = undefined;
    }
  }

  /** Evaluates a program on this stack, as a filter does with its `$expr`. */
  include(program: Program, root: Doc): MaybeValue {
    program.evaluation = this;
    try {
      return program.expression(root);
    } finally {
      program.evaluation = undefined;
    }
  }

  spend(work: number): void {
    this.work += work;
    this.#openWork += work;
    if (this.#openWork > OPEN_WORK_MAX)
      fail('ExceededMemoryLimit', 'An expression does too much work for one document');
  }

  /** Evaluates an operand, and keeps its value until its operator returns. */
  call(operand: Expression, root: Doc): MaybeValue {
    const slot = this.#height;
    if (slot >= this.#resumeHeight) {
      this.#checkpoint();
      this.#stack[slot] = OPEN;
    }
    this.#height++;
    if (this.#stack[slot] === OPEN) this.#stack[slot] = operand(root);
    this.#height = slot + 1;
    return this.#stack[slot] as MaybeValue;
  }

  /** A new loop, or the one that was suspended here. */
  loop<T>(result: T): Loop<T> {
    const slot = this.#height++;
    if (slot >= this.#resumeHeight) this.#stack[slot] = { at: 0, result, bytes: 0, openWork: this.#openWork };
    return this.#stack[slot] as Loop<T>;
  }

  /** Evaluates the body of a loop once. The caller keeps the value in the loop's state. */
  iterate(loop: Loop<unknown>, body: Expression, root: Doc): MaybeValue {
    const height = this.#height;
    if (height >= this.#resumeHeight) {
      this.#checkpoint();
      if (this.#workMax !== Infinity) this.#openWork = loop.openWork + loop.bytes / 2;
    }
    const value = body(root);
    this.#height = height;
    return value;
  }

  /** `findIndex` as a loop of this evaluation. */
  findIndex<T>(list: readonly T[], test: (member: T, index: number) => boolean): number {
    const loop = this.loop(-1);
    const body = () => test(list[loop.at] as T, loop.at);
    for (; loop.result < 0 && loop.at < list.length; loop.at++)
      if (this.iterate(loop, body, this.#root)) loop.result = loop.at;
    return loop.result;
  }

  /** Computes a value at the cost of `work`, and keeps it while the current iteration is suspended. */
  once<T>(work: number, compute: () => T): T {
    const kept = this.loop<T | undefined>(undefined);
    if (kept.at++ === 0) {
      kept.result = compute();
      this.work += work;
    }
    return kept.result as T;
  }

  /** Starts a test once, and runs its steps if it has any. */
  decide(work: number, start: () => boolean | Steps<boolean>): boolean {
    const result = this.once(work, start);
    return typeof result === 'boolean' ? result : this.call(() => this.finish(result), this.#root) === true;
  }

  /** Runs the steps of an operator, as the last thing that the operator does. */
  finish<T>(steps: Steps<T>): T {
    for (const { result: started } = this.loop(steps); ; this.work += WORK_PER_TURN) {
      this.#checkpoint();
      const step = started.next();
      if (step.done) return step.value;
    }
  }

  /** The result of a script. `start` is called only if the evaluation's caller chooses to wait. */
  awaited(start: () => Promise<MaybeValue>): MaybeValue {
    return this.call(() => {
      const kept = this.loop<(() => MaybeValue) | undefined>(undefined);
      this.#resumeHeight = 0;
      if (kept.result !== undefined) return kept.result();
      if (this.#workMax === Infinity) throw unsupported('JavaScript in this place');
      this.#resumeHeight = this.#height;
      this.wait = async () => {
        try {
          const value = await start();
          kept.result = () => value;
        } catch (error) {
          kept.result = () => {
            throw error;
          };
        }
      };
      throw SUSPENSION;
    }, this.#root);
  }

  #checkpoint(): void {
    const isOver = this.work > this.#workMax;
    this.#resumeHeight = isOver ? this.#height : 0;
    if (isOver) throw SUSPENSION;
    this.work += CALL_WORK;
  }
}
