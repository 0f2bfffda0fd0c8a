/**
 * Linearizability of one object of any kind: searches an order of its operations that respects real time and
 * that the object's specification allows (Wing and Gong, with Lowe's memory of dead ends). Exponential in the
 * number of operations that overlap, linear in the length of a history. When the search is given up the
 * answer is 'unknown', which is a failure of the test's set-up and not a pass.
 */
export interface TimedOperation {
  readonly invokedAtMs: number;
  /** Infinity when nobody knows whether it happened. */
  readonly completedAtMs: number;
}

export interface Specification<O extends TimedOperation, S extends string> {
  readonly initial: S;
  /** The state afterwards; undefined when the operation could not have ended as it did. */
  readonly apply: (state: S, operation: O) => S | undefined;
  /** Whether the operation leaves every state as it is; spares the search all orders of such ones. */
  readonly isObserving?: (operation: O) => boolean;
}

export type Verdict = 'linearizable' | 'violation' | 'unknown';

const STATES_MAX = 200_000;

/** How far an order has come. */
interface Progress<S> {
  /** All operations before this place are done, but for those that are `skipped`. */
  readonly next: number;
  /** Their places, rising: those that overlap with what is done, and those without an answer. */
  readonly skipped: readonly number[];
  readonly state: S;
}

/** `statesMax`: how many it may try beyond one for each operation. */
export function checkLinearizable<O extends TimedOperation, S extends string>(
  history: readonly O[],
  { initial, apply, isObserving }: Specification<O, S>,
  statesMax = STATES_MAX,
): Verdict {
  const operations = history.toSorted((a, b) => a.invokedAtMs - b.invokedAtMs);
  const lastRequired = operations.findLastIndex(isRequired);
  const at = (place: number) => operations[place] as O;
  const seen = new Set<string>();
  const open: Progress<S>[] = [{ next: 0, skipped: [], state: initial }];
  for (let progress = open.pop(); progress !== undefined; progress = open.pop()) {
    const { next, skipped, state } = progress;
    if (next > lastRequired && !skipped.some((place) => isRequired(at(place)))) return 'linearizable';
    const name = `${next} ${skipped} ${state}`;
    if (seen.has(name)) continue;
    if (seen.size >= operations.length + statesMax) return 'unknown';
    seen.add(name);
    const possible = candidates(operations, progress).flatMap((place) => {
      const after = apply(state, at(place));
      return after === undefined ? [] : [{ place, after }];
    });
    // What changes nothing is in nobody's way: if any order goes on from here, one does that begins with it.
    const observer = possible.find(({ place }) => isObserving?.(at(place)) === true);
    // The earliest is tried first: mostly things happen in the order in which they were asked for.
    for (const { place, after } of observer === undefined ? possible.reverse() : [observer]) {
      open.push(withDone(progress, place, after));
    }
  }
  return 'violation';
}

function isRequired({ completedAtMs }: TimedOperation): boolean {
  return completedAtMs !== Number.POSITIVE_INFINITY;
}

function withDone<S>({ next, skipped }: Progress<S>, done: number, state: S): Progress<S> {
  const left = skipped.filter((place) => place !== done);
  for (let place = next; place < done; place++) left.push(place);
  return { next: Math.max(next, done + 1), skipped: left, state };
}

/** Operations that may be the next one: none that is left has ended before they began. */
function candidates(operations: readonly TimedOperation[], { next, skipped }: Progress<unknown>): number[] {
  const at = (place: number) => operations[place] as TimedOperation;
  const left = [...skipped];
  let firstEnd = Math.min(...skipped.map((place) => at(place).completedAtMs));
  for (let place = next; place < operations.length && at(place).invokedAtMs <= firstEnd; place++) {
    left.push(place);
    firstEnd = Math.min(firstEnd, at(place).completedAtMs);
  }
  return left.filter((place) => at(place).invokedAtMs <= firstEnd);
}

/** A register with compare-and-set, as If-Match makes one; `expected` undefined: unconditional. */
export interface CompareAndSet extends TimedOperation {
  readonly kind: 'read' | 'write' | 'refused';
  /** What was read or written. */
  readonly value?: string | undefined;
  /** What had to be there for the write, or for it not to be refused. */
  readonly expected?: string | undefined;
}

export const COMPARE_AND_SET: Specification<CompareAndSet, string> = {
  initial: '',
  apply: (state, { kind, value = '', expected }) => {
    if (kind === 'read') return state === value ? state : undefined;
    if (kind === 'refused') return state === expected ? undefined : state;
    return expected === undefined || expected === state ? value : undefined;
  },
  isObserving: ({ kind }) => kind !== 'write',
};
