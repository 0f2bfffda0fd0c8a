/**
 * Limits the work of one pass over a template and its nested ones, and tracks whether the value being
 * computed depends on a secret.
 */
import { type Json, WorkBudget } from '../../../base/index.ts';
import { CooperativeScheduler, type Runtime } from '../../../runtime/index.ts';
import { ProviderError } from '../http/errors.ts';
import { invalid, measure, SECRECY, type Tracked } from './values.ts';

const STEPS_MAX = 500_000;
const STEP_WORK = 512;
const CHARACTERS_PER_STEP = 50;

/** Not safe for concurrent use: a pass evaluates one value at a time. */
export class Work {
  /** A dry run changes nothing, and sees no secret. */
  readonly isDry: boolean;
  readonly #budget: WorkBudget;
  #steps = 0;
  #secrecy: number = SECRECY.none;

  constructor(runtime: Runtime, isDry: boolean) {
    this.#budget = new WorkBudget(new CooperativeScheduler(runtime));
    this.isDry = isDry;
  }

  /** Charges one step that reads `characters` characters, and periodically yields to other requests. */
  async step(characters = 0): Promise<void> {
    const steps = 1 + characters / CHARACTERS_PER_STEP;
    this.#steps += steps;
    if (this.#steps > STEPS_MAX) throw invalid(`The template needs over ${STEPS_MAX} steps to evaluate.`);
    await this.#budget.spend(steps * STEP_WORK);
  }

  /** Notes that the value being computed depends on a secret. */
  raise(secrecy: number): void {
    this.#secrecy = Math.max(this.#secrecy, secrecy);
  }

  /**
   * Computes a value and tracks its secrecy separately from the enclosing value's. If it fails after reading
   * a secret, the error's message is withheld, because it may quote the secret.
   */
  async track(compute: () => Promise<Json>): Promise<Tracked> {
    const outer = this.#secrecy;
    this.#secrecy = SECRECY.none;
    try {
      const value = await compute();
      return { value, secrecy: Math.max(this.#secrecy, measure(value).secrecy) };
    } catch (cause) {
      if (this.#secrecy === SECRECY.none) throw cause;
      const { status, body } = ProviderError.from(cause);
      throw new ProviderError(
        status,
        String(body.code),
        'The message is withheld: it may quote a secure value.',
      );
    } finally {
      this.#secrecy = outer;
    }
  }
}
