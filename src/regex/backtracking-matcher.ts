/**
 * A backtracking virtual machine for the patterns that no finite automaton can match: those with lookaheads,
 * back-references, conditionals, or atomic or possessive parts. It runs the instructions of `Assembler`.
 *
 * Backtracking can take exponential time. So the matcher counts its steps, keeps every step short, yields at
 * regular intervals, and fails with an error once it exceeds its budget. A *text place* is an offset into the
 * text, in UTF-16 code units.
 *
 * A pattern such as `(?=.*happy)(?=.*zebra)` would scan the rest of the line from each character. So if a
 * pattern or lookahead begins with a repeated character class and has no back-reference, the matcher reuses
 * one result for a whole stretch of that class. Trying such a pattern only at the start of a line would be
 * wrong: `(?=.*1)a` matches `ba1` at its second character.
 *
 * A recursion is a subroutine call. Its frame holds a copy of the registers, and stays until the matcher
 * backtracks past the call.
 *
 * No library in wide use counts its steps or can pause. Verbs, `\G` and `\C` are refused, because no
 * query is known to need them.
 */
import type { Steps } from '../base/index.ts';
import { type BacktrackingPattern, type Instruction, NOWHERE } from './backtracking-program.ts';
import { widthOf } from './character-class.ts';
import { refusePattern } from './refuse-pattern.ts';

/** The default budget of one matcher. A step was measured at about 50 ns, so this is about 0.1 s. */
const STEPS_MAX = 2_000_000;
/** Steps between two yields. */
const STEPS_PER_PIECE = 8_192;
/** The most characters that one step compares, or stack entries that it pops or scans. */
const WORK_PER_STEP = 16;

/**
 * The memoized results for one run (such as `.*`) and the pattern after it, as inclusive ranges of places.
 */
interface KnownRun {
  /** From these places, the run and the pattern after it match. */
  found: readonly [from: number, to: number];
  /** From these places, they do not match. */
  missed: readonly [from: number, to: number];
  /** The furthest place that the current attempt at the run has reached. */
  reach: number;
}

/** The initial capacity of the backtrack stack, in numbers. */
const OPEN_AT_FIRST = 64;

/** The most numbers in the frames of all recursions on one path through the pattern. */
const FRAMES_MAX = 1 << 20;

const NO_PLACES = [0, -1] as const;

/** Finds the matches of one pattern in one text. All its searches share one budget of steps. */
export class BacktrackingMatcher {
  readonly #pattern: BacktrackingPattern;
  readonly #text: string;
  readonly #stepsMax: number;
  /** The program's registers, then the offsets in `#frames` of the current frame and of the next one. */
  readonly #registers: number[];
  /** A frame outlives its `return`, because the matcher may backtrack into the subroutine. */
  readonly #frames: number[] = [];
  /**
   * The backtrack stack, in pairs of numbers. A pair is either a choice point (an instruction and the place
   * at which to resume), or an undo record (`-1 - register` and that register's previous value).
   */
  #open = new Int32Array(OPEN_AT_FIRST);
  /** The used length of `#open`, which is a typed array because a plain one grows to millions far slower. */
  #height = 0;
  readonly #runs: readonly KnownRun[];
  #at = 0;
  #place = 0;
  #steps = 0;
  /** The progress of an instruction that takes several steps: see `#closes` and `#repeats`. */
  #done = 0;
  /** The height of the compacted part of the stack, while `#closes` is in progress. */
  #kept = 0;

  constructor(pattern: BacktrackingPattern, text: string, stepsMax = STEPS_MAX) {
    this.#stepsMax = stepsMax;
    this.#pattern = pattern;
    this.#text = text;
    this.#registers = new Array<number>(pattern.registerCount + 2).fill(-1).fill(0, -2);
    this.#runs = Array.from({ length: pattern.runCount }, () => ({
      found: NO_PLACES,
      missed: NO_PLACES,
      reach: 0,
    }));
  }

  /** Whether there is a match. @throws DatabaseError as `find` does. */
  *test(): Steps<boolean> {
    return (yield* this.find(0)) !== undefined;
  }

  /**
   * The start and end of the first match at or after `from`.
   * @throws DatabaseError `BadRequest` when the matcher has exceeded its budget of steps.
   */
  *find(from: number): Steps<readonly [number, number] | undefined> {
    // Unwinds the stack of the previous match, which resets the registers. A failed attempt unwinds itself.
    for (let undone = 1; this.#height > 0; undone++) {
      this.#undo();
      if (undone % (WORK_PER_STEP * STEPS_PER_PIECE) === 0) yield;
    }
    this.#registers[0] = -1;
    for (let start = from; start <= this.#text.length; start = this.#after(start)) {
      this.#at = NOWHERE + 1;
      this.#place = start;
      for (let found = this.#run(); found !== false; found = this.#run()) {
        if (found === true) {
          // `\K` has saved a later start, if the pattern has it.
          this.#registers[0] = Math.min(this.#place, Math.max(start, this.#registers[0] as number));
          this.#registers[1] = this.#place;
          return [this.#registers[0], this.#place];
        }
        if (this.#steps > this.#stepsMax)
          throw refusePattern(this.#pattern.source, 'the backtracking limit was exceeded');
        yield;
      }
    }
    return undefined;
  }

  /** The text that a group captured in the last match (0 is the whole match); undefined if it is unset. */
  group(number: number): string | undefined {
    const start = this.#registers[2 * number] as number;
    const end = this.#registers[2 * number + 1] as number;
    return start < 0 || end < 0 ? undefined : this.#text.slice(start, end);
  }

  /** Where the search for the next match starts: at this match's end, or one character on if it is empty. */
  behind([start, end]: readonly [number, number]): number {
    return start < end ? end : this.#after(end);
  }

  #after(place: number): number {
    return place + widthOf(this.#text.codePointAt(place));
  }

  /** Executes instructions until the attempt matches or fails. Returns undefined when it is time to yield. */
  #run(): boolean | undefined {
    const { program } = this.#pattern;
    do {
      const instruction = program[this.#at++] as Instruction;
      if (instruction.op === 'match') return true;
      if (!this.#does(instruction) && !this.#backtrack()) return false;
    } while (++this.#steps % STEPS_PER_PIECE !== 0);
    return undefined;
  }

  /** Executes one instruction. Returns false if it fails, so that the matcher must backtrack. */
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
      case 'set':
      case 'copy':
      case 'holds':
        return this.#usesRegister(instruction);
      case 'again':
        if (this.#registers[instruction.register] !== this.#place) this.#at = instruction.to;
        return true;
      case 'earlier':
        if (this.#place > 0) this.#push(this.#at - 1, this.#before(this.#place));
        return true;
      case 'call':
        this.#call(instruction.to);
        return true;
      case 'return':
        this.#return();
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

  #usesRegister(instruction: Instruction & { op: 'set' | 'copy' | 'holds' }): boolean {
    const { op, register } = instruction;
    const value = op === 'copy' ? this.#registers[instruction.from] : instruction.value;
    const held = this.#registers[register] as number;
    if (op === 'holds') return held >= 0 && held === (value ?? held);
    this.#save(register, value as number);
    return true;
  }

  #call(to: number): void {
    const { registerCount, source } = this.#pattern;
    const frame = this.#registers[registerCount + 1] as number;
    if (frame > FRAMES_MAX) throw refusePattern(source, 'it has a recursion that does not end in time');
    // Register 0 is not restored, so that `\K` holds beyond a subroutine. Its slot has the way back.
    this.#frames[frame] = this.#at;
    for (let at = 1; at <= registerCount; at++) this.#frames[frame + at] = this.#registers[at] as number;
    this.#save(registerCount, frame);
    this.#save(registerCount + 1, frame + registerCount + 1);
    this.#at = to;
  }

  /** As in PCRE, the groups that a subroutine has captured get their earlier texts back. */
  #return(): void {
    const { registerCount } = this.#pattern;
    const frame = this.#registers[registerCount] as number;
    this.#at = this.#frames[frame] as number;
    for (let at = 1; at <= registerCount; at++) {
      const value = this.#frames[frame + at] as number;
      if (value !== this.#registers[at]) this.#save(at, value);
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

  /** Pops one entry of the stack and applies it. Returns true if it was a choice point. */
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

  /**
   * Resumes at the latest choice point; false if there is none. After `WORK_PER_STEP` entries it jumps to
   * `NOWHERE` instead, so that the next step fails and continues to unwind.
   */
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

  /** Unwinds the stack to `height`. Returns true if the instruction needs another step to finish that. */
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
   * Discards the choice points above `height`, but keeps the undo records. Returns false if the instruction
   * needs another step to finish that.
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

  /** Matches a back-reference: whether the group's text occurs here. Each step compares a few characters. */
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

  /** Whether the text between `from` and `to` also occurs at `here`. */
  #isSame(from: number, to: number, here: number, ignoresCase: boolean): boolean {
    const taken = this.#text.slice(from, to);
    const found = this.#text.slice(here, here + to - from);
    return found === taken || (ignoresCase && folded(found) === folded(taken));
  }
}

/** Case folding. Greek sigma has two lowercase forms, so one is mapped to the other. */
function folded(text: string): string {
  return text.toLowerCase().replaceAll('ς', 'σ');
}

function isWithin(place: number, [from, to]: readonly [number, number]): boolean {
  return from <= place && place <= to;
}
