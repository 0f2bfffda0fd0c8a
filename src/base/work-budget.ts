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
  begin(): Turn;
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

  /** Counts work. If it returns a promise, the caller must await that. */
  spend(work: number): Promise<void> | undefined {
    this.add(work);
    return this.isDue ? this.turn() : undefined;
  }

  /** Offers to yield now. Rejects with what `check` throws. */
  turn(): Promise<void> {
    this.#beforeTurn += this.#sinceTurn;
    this.#sinceTurn = 0;
    this.#turn ??= this.#scheduler.begin();
    return this.#check === undefined ? this.#turn() : this.#turn().then(this.#check);
  }
}
