/**
 * Tells which records differ between two versions of a table of the account, without a pass over the table.
 * With thousands of containers, such passes would dominate the cost of each change.
 */
import type { AccountState, ContainerRecord } from '../state.ts';

/** The rids that one copy of a table put or removed. Its identity stands for that version of the table. */
type Step = readonly string[];

const STEPS_MAX = 16;
/** The last steps that led to each table. They hold no table, so old states can be collected. */
const recentSteps = new WeakMap<object, readonly Step[]>();

/**
 * Notes that `after` is `before` with these records edited. The two may be one table that is not shared yet.
 */
export function noteEdits(before: object, after: object, rids: Step): void {
  recentSteps.set(after, [...(recentSteps.get(before) ?? []).slice(1 - STEPS_MAX), rids]);
}

/** The rids in which the tables may differ. Undefined unless a few changes made `after` from `before`. */
export function editedRids(before: object, after: object): ReadonlySet<string> | undefined {
  if (before === after) return new Set();
  const [last, steps = []] = [recentSteps.get(before)?.at(-1), recentSteps.get(after)];
  const at = last === undefined ? -1 : steps.indexOf(last);
  return at < 0 ? undefined : new Set(steps.slice(at + 1).flat());
}

/** Finds the containers in a rare state. While there are none, it tests only those that have changed. */
export class RareContainers {
  readonly #test: (record: ContainerRecord) => boolean;
  /** The last table, if it had none. */
  #without: AccountState['containers'] | undefined;

  constructor(test: (record: ContainerRecord) => boolean) {
    this.#test = test;
  }

  /** In the order of the table. */
  of({ containers }: AccountState): ContainerRecord[] {
    const edited = this.#without && editedRids(this.#without, containers);
    const mayHave =
      edited === undefined || [...edited].flatMap((rid) => containers[rid] ?? []).some(this.#test);
    const found = mayHave ? Object.values(containers).filter(this.#test) : [];
    this.#without = found.length === 0 ? containers : undefined;
    return found;
  }
}
