/** Remembers which threads an NFA has behind each character, so that most characters cost one look-up. */
import { type Nfa, representativeOf, type Thread } from './nfa.ts';

export interface DfaState {
  /** Only their instructions count, and whether they run a lookbehind. */
  readonly threads: readonly Thread[];
  /** Represents the character that was read last. */
  readonly before: number;
  /** No match is under way. */
  readonly isIdle: boolean;
  /** The following states by character; `true` where a match ends in front of the character. */
  readonly ascii: (DfaState | true | undefined)[];
  readonly others: Map<number, DfaState | true>;
}

export const ASCII_SIZE = 128;
/**
 * Memory in words of 8 bytes: of all states together, an empty state, a thread, and an entry of a map.
 * The longest counted repeat, as in `\w{1,1000}@`, must fit: it has 1,000 states of up to 1,000 threads.
 */
const WORDS_MAX = 1 << 21;
const WORDS_OF_STATE = ASCII_SIZE + 40;
const WORDS_OF_THREAD = 2;
const WORDS_OF_ENTRY = 5;
/** What finding or making a state costs for each thread, and besides. */
const STEPS_OF_THREAD = 4;
const STEPS_OF_STATE = 16;

const NO_GROUPS: readonly number[] = [];

export class LazyDfa {
  /** How often the states have used up their memory, and were dropped. */
  overflows = 0;
  readonly nfa: Nfa;
  readonly #states = new Map<string | number, DfaState>();
  /** By instruction. States share these, so a thread costs a state only a reference and a part of its key. */
  readonly #threads = new Map<number, Thread>();
  #words = 0;

  constructor(nfa: Nfa) {
    this.nfa = nfa;
  }

  stateOf(threads: readonly Thread[], lastCode: number): DfaState {
    const before = representativeOf(lastCode);
    let key: string | number = before;
    for (const { at } of threads) key = `${key},${at.id}`;
    this.nfa.steps += STEPS_OF_THREAD * threads.length;
    let state = this.#states.get(key);
    if (state === undefined) {
      const isIdle = threads.every(({ start }) => start < 0);
      const shared = threads.map((thread) => this.#share(thread));
      state = { threads: shared, before, isIdle, ascii: new Array(ASCII_SIZE), others: new Map() };
      this.#states.set(key, state);
      this.#words += WORDS_OF_STATE + WORDS_OF_THREAD * threads.length;
      this.nfa.steps += STEPS_OF_STATE;
    }
    return state;
  }

  #share(thread: Thread): Thread {
    const shared = this.#threads.get(thread.at.id) ?? thread;
    this.#threads.set(thread.at.id, shared);
    return shared;
  }

  /** Computes a transition that `state` does not have yet. */
  extend(state: DfaState, code: number): DfaState | true {
    if (this.#words > WORDS_MAX) {
      this.#states.clear();
      this.#words = 0;
      this.overflows++;
    }
    const threads = this.nfa.advance(state.threads, 0, state.before, code, NO_GROUPS);
    const next = this.nfa.matched !== undefined || this.stateOf(threads, code);
    if (code >= 0 && code < ASCII_SIZE) state.ascii[code] = next;
    else {
      state.others.set(code, next);
      this.#words += WORDS_OF_ENTRY;
    }
    return next;
  }
}
