/**
 * Linear-time searches that yield. The library (`re2js`) cannot pause a search, so long texts are searched
 * here: a lazy DFA scans up to a match, and the NFA then finds its bounds and groups.
 *
 * A *text place* is an offset in UTF-16 code units, and a *search piece* is the work between two yields.
 *
 * A search for all matches may read the rest of the text again for each match, so the library runs it only if
 * that worst case is short too.
 */
import type { RE2JS } from 're2js';
import type { Steps } from '../base/index.ts';
import { widthOf } from './character-class.ts';
import { ASCII_SIZE, type DfaState, LazyDfa } from './lazy-dfa.ts';
import { treeOf } from './library-pattern.ts';
import { FINAL_LINE_FEED, LINE_FEED, Nfa, NO_CHARACTER, type Thread } from './nfa.ts';
import { placeSteps } from './substring-search.ts';

/** Steps of the NFA, or characters that the DFA reads, between two yields. */
const STEPS_PER_PIECE = 4_096;
/**
 * When the DFA runs out of memory, a search falls back to the NFA, unless the DFA has read this many
 * characters for each transition that it computed.
 */
const CHARACTERS_PER_TRANSITION_MIN = 10;

type Match = readonly [start: number, end: number];

const automata = new WeakMap<RE2JS, LazyDfa>();

/** Finds the matches of one pattern in one text, from left to right. */
export class NfaSearch {
  readonly #text: string;
  readonly #dfa: LazyDfa;
  readonly #nfa: Nfa;
  readonly #unset: readonly number[];
  /** The next match cannot begin before this place. */
  #place = 0;
  /** The threads of the lookbehinds at `#place`. */
  #lookbehinds: readonly Thread[];
  #hasLiterals: boolean | undefined;
  #usesDfa = true;
  /** The characters that the DFA has read, minus `CHARACTERS_PER_TRANSITION_MIN` for each new transition. */
  #dfaGain = 0;
  /** Start and end of the last match, then of its groups. */
  #places: readonly number[] = [];

  /** `groups` is the number of the highest group that the caller will ask for. */
  constructor(regex: RE2JS, text: string, groups = 0) {
    this.#dfa = automata.get(regex) ?? new LazyDfa(new Nfa(treeOf(regex)));
    automata.set(regex, this.#dfa);
    this.#nfa = this.#dfa.nfa;
    this.#text = text;
    this.#unset = new Array<number>(2 * groups).fill(-1);
    this.#lookbehinds = this.#nfa.initial;
  }

  /** Whether there is a match. */
  *test(): Steps<boolean> {
    if (!(yield* this.#containsLiterals())) return false;
    if (this.#nfa.isLiteral) return true;
    return (yield* this.#scan()) ?? (yield* this.#locate(true)) !== undefined;
  }

  /** The first match at or after `from`, which must not lie before the end of the previous match. */
  *find(from: number): Steps<Match | undefined> {
    if (from > this.#text.length || !(this.#hasLiterals ?? (yield* this.#containsLiterals())))
      return undefined;
    if (this.#nfa.isLiteral) return yield* this.#findLiteral(from);
    while (this.#place < from) {
      const code = this.#codeAt(this.#place);
      this.#lookbehinds = this.#advance(this.#lookbehinds, this.#place, code, undefined);
      this.#place += widthOf(code);
      while (this.#isDue()) yield;
    }
    if (this.#usesDfa && (yield* this.#scan()) === false) return undefined;
    return yield* this.#locate(false);
  }

  /** The text that a group captured in the last match (0 is the whole match); undefined if it is unset. */
  group(number: number): string | undefined {
    const start = this.#places[2 * number] ?? -1;
    return start < 0 ? undefined : this.#text.slice(start, this.#places[2 * number + 1]);
  }

  /** Where the search for the next match starts: at this match's end, or one character on if it is empty. */
  behind({ 0: start, 1: end }: Match): number {
    return start < end ? end : end + widthOf(this.#codeAt(end));
  }

  *#containsLiterals(): Steps<boolean> {
    this.#hasLiterals = true;
    const { literals, isAnchored } = this.#nfa;
    // An anchored search usually ends within a few characters, so it skips the pass for literals.
    for (const literal of isAnchored ? [] : literals)
      this.#hasLiterals &&= (yield* placeSteps(this.#text, literal)) >= 0;
    return this.#hasLiterals;
  }

  *#findLiteral(from: number): Steps<Match | undefined> {
    const [literal = ''] = this.#nfa.literals;
    const start = yield* placeSteps(this.#text, literal, from);
    if (start < 0) return undefined;
    const match = [start, start + literal.length] as const;
    this.#places = match;
    return match;
  }

  /**
   * Runs the DFA: whether there is another match, or undefined if the DFA has too many states. Advances
   * `#place` to the last place at which no match was in progress.
   */
  *#scan(): Steps<boolean | undefined> {
    const state = this.#dfa.stateOf(this.#lookbehinds, this.#unitBefore(this.#place));
    const cursor = { place: this.#place, state };
    for (;;) {
      const found = this.#scanPiece(cursor);
      if (found !== undefined || !this.#usesDfa) return found;
      while (this.#isDue()) yield;
    }
  }

  /** Scans one piece, or up to the first new transition. Returns undefined if there is no answer yet. */
  #scanPiece(cursor: { place: number; state: DfaState }): boolean | undefined {
    const text = this.#text;
    const { isAnchored } = this.#nfa;
    let { place, state } = cursor;
    let idle: DfaState | undefined;
    let idlePlace = 0;
    let found: boolean | undefined;
    for (let end = place + STEPS_PER_PIECE; found === undefined && place < end;) {
      if (state.isIdle) {
        if (isAnchored && place > 0) return false;
        idle = state;
        idlePlace = place;
      }
      const code = place < text.length - 1 ? (text.codePointAt(place) as number) : this.#codeAt(place);
      let next = code >= 0 && code < ASCII_SIZE ? state.ascii[code] : state.others.get(code);
      if (next === undefined) {
        next = this.#extend(state, code, place - cursor.place);
        end = place;
      }
      if (next === true || code === NO_CHARACTER) found = next === true;
      else state = next;
      place += code > 0xffff ? 2 : 1;
    }
    if (idle !== undefined) {
      this.#place = idlePlace;
      this.#lookbehinds = idle.threads;
    }
    this.#nfa.steps += place - cursor.place;
    this.#dfaGain += place - cursor.place;
    cursor.place = place;
    cursor.state = state;
    return found;
  }

  #extend(state: DfaState, code: number, charactersRead: number): DfaState | true {
    const { overflows } = this.#dfa;
    const next = this.#dfa.extend(state, code);
    this.#dfaGain -= CHARACTERS_PER_TRANSITION_MIN;
    if (this.#dfa.overflows > overflows) this.#usesDfa = this.#dfaGain + charactersRead > 0;
    return next;
  }

  /** Runs the NFA from `#place` for the preferred match, or with `isTest` any. Moves `#place` to its end. */
  *#locate(isTest: boolean): Steps<Match | undefined> {
    let threads = this.#lookbehinds;
    let best: Thread | undefined;
    let threadsAtEnd = threads;
    for (let place = this.#place; ;) {
      const code = this.#codeAt(place);
      const left = this.#advance(threads, place, code, best === undefined ? this.#unset : undefined);
      if (this.#nfa.matched !== undefined) {
        best = this.#nfa.matched;
        this.#place = place;
        threadsAtEnd = threads;
      }
      const isIdle = left.length === 0 || (left[left.length - 1] as Thread).start < 0;
      const isOver = best === undefined ? isIdle && this.#nfa.isAnchored : isIdle || isTest;
      if (isOver || code === NO_CHARACTER) break;
      threads = left;
      place += widthOf(code);
      while (this.#isDue()) yield;
    }
    if (best === undefined) return undefined;
    if (this.#lookbehinds.length > 0) this.#lookbehinds = threadsAtEnd.filter(({ start }) => start < 0);
    const match = [best.start, this.#place] as const;
    this.#places = best.places.length === 0 ? match : [...match, ...best.places];
    return match;
  }

  #advance(threads: readonly Thread[], place: number, code: number, unset?: readonly number[]): Thread[] {
    return this.#nfa.advance(threads, place, this.#unitBefore(place), code, unset);
  }

  #codeAt(place: number): number {
    const code = this.#text.codePointAt(place) ?? NO_CHARACTER;
    return code === LINE_FEED && place === this.#text.length - 1 ? FINAL_LINE_FEED : code;
  }

  #unitBefore(place: number): number {
    return place === 0 ? NO_CHARACTER : this.#text.charCodeAt(place - 1);
  }

  /** Whether it is time to yield. With a large pattern, one character may cost several yields. */
  #isDue(): boolean {
    if (this.#nfa.steps < STEPS_PER_PIECE) return false;
    this.#nfa.steps -= STEPS_PER_PIECE;
    return true;
  }
}
