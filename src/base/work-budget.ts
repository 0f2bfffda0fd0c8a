/**
 * The work of one request, in any API. Code reports what it does, and the budget says when to offer the event
 * loop to other requests. It reads no clock: the scheduler decides whether an offer is taken (decision 123).
 */

/** Work is counted in about nanoseconds. This much takes a millisecond, and costs a request unit. */
export const WORK_PER_UNIT = 2 ** 20;
/** The work between two offers to yield. */
export const WORK_PER_TURN = WORK_PER_UNIT / 16;

type Turn = () => Promise<void>;

/** The part of a `CooperativeScheduler` that a budget uses. */
interface Scheduler {
  begin(firstSliceMs?: number): Turn;
}

export class WorkBudget {
  readonly #scheduler: Scheduler;
  readonly #check: (() => void) | undefined;
  /** Begun at the first offer to yield, which most requests do not reach. */
  #turn: Turn | undefined;
  #beforeTurn = 0;
  #sinceTurn = 0;

  /** `check` runs after each offer to yield, and throws if the request has timed out or was cancelled. */
  constructor(scheduler: Scheduler, check?: () => void) {
    this.#scheduler = scheduler;
    this.#check = check;
  }

  /** All work so far, in request units. */
  get units(): number {
    return (this.#beforeTurn + this.#sinceTurn) / WORK_PER_UNIT;
  }

  /** Whether the caller should await `turn` before it does more. */
  get isDue(): boolean {
    return this.#sinceTurn >= WORK_PER_TURN;
  }

  add(work: number): void {
    this.#sinceTurn += work;
  }

  /** Throws if the request has timed out or was cancelled. For work that yields through another budget. */
  check(): void {
    this.#check?.();
  }

  /** Counts work. If it returns a promise, the caller must await that. */
  spend(work: number): Promise<void> | undefined {
    this.add(work);
    return this.isDue ? this.turn() : undefined;
  }

  /** Runs the work, with an offer to yield after each step. Work of one step gives no promise. */
  finish<T>(steps: Steps<T>): T | Promise<T> {
    const first = steps.next();
    return first.done ? first.value : this.turn().then(() => finishInTurns(steps, () => this.turn()));
  }

  /** Offers to yield now. Rejects with what `check` throws. */
  turn(): Promise<void> {
    this.#beforeTurn += this.#sinceTurn;
    this.#sinceTurn = 0;
    // A request that has worked for a whole unit before its first offer has had its first slice.
    this.#turn ??= this.#scheduler.begin(this.#beforeTurn >= WORK_PER_UNIT ? 0 : undefined);
    return this.#check === undefined ? this.#turn() : this.#turn().then(this.#check);
  }
}

/**
 * Interruptible work: a generator that yields wherever the event loop may run other requests. A synchronous
 * caller runs it to its end, so one implementation serves both kinds of caller.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

/** Tells a result from the steps that lead to one. */
export function isSteps<T>(result: T | Steps<T>): result is Steps<T> {
  return (result as { [Symbol.toStringTag]?: string } | undefined)?.[Symbol.toStringTag] === 'Generator';
}

/** Runs the work to its end synchronously. */
export function finish<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Runs the work, and awaits `turn` at each yield. Rejects with what the work throws. */
export async function finishInTurns<T>(steps: Steps<T>, turn: () => Promise<void>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await turn();
  }
}

/** Cuts a loop into steps. Whoever runs them decides whether to yield in between. */
export class StepCounter {
  /** All units counted so far. */
  total = 0;
  readonly #most: number;
  #count = 0;

  /** `most` is the number of units between two yields. */
  constructor(most: number) {
    this.#most = most;
  }

  add(count = 1): void {
    this.#count += count;
    this.total += count;
  }

  /** Whether it is time to yield. A true result resets the count. */
  isDue(): boolean {
    if (this.#count < this.#most) return false;
    this.#count = 0;
    return true;
  }
}

/** `map` in steps. `work` is that of one member. */
export function* mapSteps<T, R>(list: readonly T[], work: number, change: (member: T) => R): Steps<R[]> {
  const counter = new StepCounter(WORK_PER_TURN);
  const results: R[] = [];
  for (const member of list) {
    if (counter.isDue()) yield;
    counter.add(work);
    results.push(change(member));
  }
  return results;
}

/** A loop in steps. `work` is that of one member. */
export function* forEachSteps<T>(
  members: Iterable<T>,
  work: number,
  visit: (member: T) => void,
): Steps<void> {
  const counter = new StepCounter(WORK_PER_TURN);
  for (const member of members) {
    if (counter.isDue()) yield;
    counter.add(work);
    visit(member);
  }
}
