/**
 * Searches for patterns that no automaton can search for, by trying one way after the other. Some patterns
 * have more ways than anybody could try: a search that has taken too many steps is given up with an error.
 */
import type { Steps } from '../base/index.ts';
import { widthOf } from './character-class.ts';
import { refusePattern } from './pcre-pattern.ts';
import { type BacktrackingPattern, type Instruction, NOWHERE } from './tried-program.ts';

/** Steps of one call: some 50 ns each when measured, a tenth of a second together. */
const STEPS_MAX = 2_000_000;
/** Steps between two moments at which others may have their turn. */
const STEPS_PER_PIECE = 8_192;
/** Characters compared, or things taken back or forgotten, in one step: all steps are short. */
const WORK_PER_STEP = 16;

/** What is known of a run of characters and what follows it: places from and to, both included. */
interface KnownRun {
  /** From these places it is found. */
  found: readonly [from: number, to: number];
  /** And from these it is not. */
  missed: readonly [from: number, to: number];
  /** How far the run has come that is being tried. */
  reach: number;
}

/** Numbers that a search has room for before it has to make some. */
const OPEN_AT_FIRST = 64;

const NO_PLACES = [0, -1] as const;

/** Searches in one text. */
export class BacktrackingMatcher {
  readonly #pattern: BacktrackingPattern;
  readonly #text: string;
  readonly #stepsMax: number;
  readonly #registers: number[];
  /**
   * What is to be done when a way leads nowhere, in pairs: an instruction to go on from and its place in the
   * text; or, below 0, a register (-1 is the first) and what it held.
   */
  #open = new Int32Array(OPEN_AT_FIRST);
  /** How much of it is in use. Plain arrays take many times as long to grow by millions. */
  #height = 0;
  readonly #runs: readonly KnownRun[];
  #at = 0;
  #place = 0;
  #steps = 0;
  /** How much of an instruction is done that takes several steps. */
  #done = 0;
  /** What of it was kept. */
  #kept = 0;

  constructor(pattern: BacktrackingPattern, text: string, stepsMax = STEPS_MAX) {
    this.#stepsMax = stepsMax;
    this.#pattern = pattern;
    this.#text = text;
    this.#registers = new Array<number>(pattern.registerCount).fill(-1);
    this.#runs = Array.from({ length: pattern.runCount }, () => ({
      found: NO_PLACES,
      missed: NO_PLACES,
      reach: 0,
    }));
  }

  /** Whether there is a match. @throws DatabaseError as `find`. */
  *test(): Steps<boolean> {
    return (yield* this.find(0)) !== undefined;
  }

  /**
   * Start and end of the first match at or behind a place.
   * @throws DatabaseError `BadRequest` when this search has taken too many steps.
   */
  *find(from: number): Steps<readonly [number, number] | undefined> {
    // What the last match has left; a place without a match leaves nothing.
    for (let undone = 1; this.#height > 0; undone++) {
      this.#undo();
      if (undone % (WORK_PER_STEP * STEPS_PER_PIECE) === 0) yield;
    }
    for (let start = from; start <= this.#text.length; start = this.#after(start)) {
      this.#at = NOWHERE + 1;
      this.#place = start;
      for (let found = this.#run(); found !== false; found = this.#run()) {
        if (found === true) {
          this.#registers[0] = start;
          this.#registers[1] = this.#place;
          return [start, this.#place];
        }
        if (this.#steps > this.#stepsMax)
          throw refusePattern(this.#pattern.source, 'the backtracking limit was exceeded');
        yield;
      }
    }
    return undefined;
  }

  /** What a group took of the match found last, 0 for all of it; undefined when it took no part. */
  group(number: number): string | undefined {
    const start = this.#registers[2 * number] as number;
    const end = this.#registers[2 * number + 1] as number;
    return start < 0 || end < 0 ? undefined : this.#text.slice(start, end);
  }

  /** Where to look for the next match behind one. */
  behind([start, end]: readonly [number, number]): number {
    return start < end ? end : this.#after(end);
  }

  #after(place: number): number {
    return place + widthOf(this.#text.codePointAt(place));
  }

  /** Undefined when it is time to let others have their turn. */
  #run(): boolean | undefined {
    const { program } = this.#pattern;
    do {
      const instruction = program[this.#at++] as Instruction;
      if (instruction.op === 'match') return true;
      if (!this.#does(instruction) && !this.#backtrack()) return false;
    } while (++this.#steps % STEPS_PER_PIECE !== 0);
    return undefined;
  }

  /** Returns whether this way goes on. */
  #does(instruction: Exclude<Instruction, { op: 'match' }>): boolean {
    switch (instruction.op) {
      case 'nowhere':
        return false;
      case 'character': {
        const code = this.#text.codePointAt(this.#place);
        if (code === undefined || !instruction.matches(code)) return false;
        this.#place += widthOf(code);
        return true;
      }
      case 'place':
        return instruction.holds(this.#text, this.#place);
      case 'reference':
        return this.#repeats(instruction.group, instruction.ignoresCase);
      case 'jump':
        this.#at = instruction.to;
        return true;
      case 'fork':
        this.#push(instruction.isLate ? this.#at : instruction.to, this.#place);
        if (instruction.isLate) this.#at = instruction.to;
        return true;
      case 'save':
        this.#save(instruction.register, this.#place);
        return true;
      case 'again':
        if (this.#registers[instruction.register] !== this.#place) this.#at = instruction.to;
        return true;
      case 'earlier':
        if (this.#place > 0) this.#push(this.#at - 1, this.#before(this.#place));
        return true;
      case 'recall':
      case 'end':
      case 'found':
      case 'missed':
        this.#remember(instruction);
        return true;
      default:
        return this.#confines(instruction);
    }
  }

  #remember(instruction: Instruction & { run: number }): void {
    const place = this.#place;
    const known = this.#runs[instruction.run] as KnownRun;
    switch (instruction.op) {
      case 'recall':
        known.reach = place;
        if (isWithin(place, known.found)) this.#at = instruction.ifFound;
        else if (isWithin(place, known.missed)) this.#at = instruction.ifMissed;
        break;
      case 'end':
        this.#save(instruction.register, place);
        known.reach = Math.max(known.reach, place);
        break;
      case 'found': {
        const end = this.#registers[instruction.end] as number;
        known.found = [this.#registers[instruction.register] as number, instruction.isPlus ? end - 1 : end];
        break;
      }
      case 'missed':
        known.missed = [place, known.reach];
        break;
    }
  }

  #confines(instruction: Instruction & { op: 'begin' | 'commit' | 'reached' | 'fail' }): boolean {
    const { register } = instruction;
    const height = this.#registers[register] as number;
    const place = this.#registers[register + 1] as number;
    switch (instruction.op) {
      case 'begin':
        this.#save(register + 1, this.#place);
        this.#save(register, this.#height + 2);
        return true;
      case 'commit':
        if (this.#closes(height) && instruction.isLook) this.#place = place;
        return true;
      case 'reached':
        return this.#place === place;
      case 'fail':
        return this.#undoesTo(height);
    }
  }

  #push(at: number, value: number): void {
    if (this.#height === this.#open.length) {
      const larger = new Int32Array(2 * this.#height);
      larger.set(this.#open);
      this.#open = larger;
    }
    this.#open[this.#height++] = at;
    this.#open[this.#height++] = value;
  }

  #save(register: number, value: number): void {
    this.#push(-1 - register, this.#registers[register] as number);
    this.#registers[register] = value;
  }

  /** Takes back the last thing done; returns whether it was the opening of a way. */
  #undo(): boolean {
    const value = this.#open[--this.#height] as number;
    const at = this.#open[--this.#height] as number;
    if (at < 0) {
      this.#registers[-1 - at] = value;
      return false;
    }
    this.#at = at;
    this.#place = value;
    return true;
  }

  /** To the way opened last; false when there is none. */
  #backtrack(): boolean {
    for (let undone = 0; this.#height > 0; undone++) {
      if (undone === WORK_PER_STEP) {
        this.#at = NOWHERE;
        return true;
      }
      if (this.#undo()) return true;
    }
    return false;
  }

  /** Takes back all above a height. Returns true when the instruction has to go on with it. */
  #undoesTo(height: number): boolean {
    const again = this.#at - 1;
    for (let undone = 0; this.#height > height; undone++) {
      if (undone === WORK_PER_STEP) {
        this.#at = again;
        return true;
      }
      this.#undo();
    }
    return false;
  }

  /**
   * Forgets the ways opened above a height, and not what registers held. Returns false when the instruction
   * has to go on with it.
   */
  #closes(height: number): boolean {
    const open = this.#open;
    if (this.#done === 0) {
      this.#done = height;
      this.#kept = height;
    }
    const end = Math.min(this.#height, this.#done + 2 * WORK_PER_STEP);
    for (; this.#done < end; this.#done += 2) {
      if ((open[this.#done] as number) >= 0) continue;
      open[this.#kept++] = open[this.#done] as number;
      open[this.#kept++] = open[this.#done + 1] as number;
    }
    if (end < this.#height) {
      this.#at--;
      return false;
    }
    this.#height = this.#kept;
    this.#done = 0;
    return true;
  }

  #before(place: number): number {
    return place > 1 && widthOf(this.#text.codePointAt(place - 2)) === 2 ? place - 2 : place - 1;
  }

  /** Whether what a group took stands here again: some characters of it in each step. */
  #repeats(group: number, ignoresCase: boolean): boolean {
    const start = this.#registers[2 * group] as number;
    const end = this.#registers[2 * group + 1] as number;
    const isThere = start >= 0 && end >= 0 && this.#place + end - start <= this.#text.length;
    const from = start + this.#done;
    const to = Math.min(end, this.#after(from + WORK_PER_STEP - 2));
    const here = this.#place + this.#done;
    if (!isThere || !this.#isSame(from, to, here, ignoresCase)) {
      this.#done = 0;
      return false;
    }
    if (to < end) {
      this.#done += to - from;
      this.#at--;
      return true;
    }
    this.#done = 0;
    this.#place += end - start;
    return true;
  }

  /** Whether the characters between two places stand at a third one too. */
  #isSame(from: number, to: number, here: number, ignoresCase: boolean): boolean {
    const taken = this.#text.slice(from, to);
    const found = this.#text.slice(here, here + to - from);
    return found === taken || (ignoresCase && folded(found) === folded(taken));
  }
}

/** Alike for texts that differ in case only; a sigma is lowered in two ways. */
function folded(text: string): string {
  return text.toLowerCase().replaceAll('ς', 'σ');
}

function isWithin(place: number, [from, to]: readonly [number, number]): boolean {
  return from <= place && place <= to;
}
