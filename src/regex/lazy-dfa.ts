/**
 * A DFA that is built on demand. A state stands for a set of NFA threads, and caches its transitions, so that
 * most characters cost one lookup. When the states exceed a memory limit, all are dropped.
 */
import { type Nfa, representativeOf, type Thread } from './nfa.ts';

export interface DfaState {
  /** The DFA uses only each thread's instruction, and whether the thread runs a lookbehind. */
  readonly threads: readonly Thread[];
  /** The previous character, reduced to what anchors can distinguish: see `representativeOf`. */
  readonly before: number;
  /** No match is in progress: any threads belong to lookbehinds. */
  readonly isIdle: boolean;
  /** The transitions by code point; `true` where a match ends just before that character. */
  readonly ascii: (DfaState | true | undefined)[];
  readonly others: Map<number, DfaState | true>;
}

export const ASCII_SIZE = 128;
/**
 * Memory in words of 8 bytes: the limit for all states, then the size of an empty state, a thread and a map
 * entry. The longest counted repeat, as in `\w{1,1000}@`, must fit: 1,000 states of up to 1,000 threads.
 */
const WORDS_MAX = 1 << 21;
const WORDS_OF_STATE = ASCII_SIZE + 40;
const WORDS_OF_THREAD = 2;
const WORDS_OF_ENTRY = 5;
/** The steps charged for each thread when a state is looked up, and for creating a state. */
const STEPS_OF_THREAD = 4;
const STEPS_OF_STATE = 16;

const NO_GROUPS: readonly number[] = [];

export class LazyDfa {
  /** How often the states have exceeded the memory limit and been dropped. */
  overflows = 0;
  readonly nfa: Nfa;
  readonly #states = new Map<string | number, DfaState>();
  /**
   * One thread for each instruction id. States share them, so a thread costs a state only a reference and a
   * part of its key.
   */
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
