/**
 * Compiles the tree of a pattern into a program for `BacktrackingMatcher`.
 *
 * A `fork` pushes a *choice point*, at which the matcher resumes when a later instruction fails. Registers
 * hold *text places* (offsets into the text) and heights of the backtrack stack.
 *
 * A *character run* is an unbounded repetition of one character class, such as `.*`. `(?=.*x)` would scan the
 * rest of the line again from each of its characters. So where a run begins a pattern or a lookahead, the
 * instructions `recall`, `end`, `found` and `missed` memoize the places from which it matched or failed (see
 * backtracking-matcher.ts).
 */

import { characterTestOf, placeTestOf } from './node-tests.ts';
import { childrenOf, hasNode, type LookNode, type PatternNode } from './pattern-node.ts';
import { type PatternTree, UnknownConstruct } from './pattern-tree.ts';

/** The default limit on a program's instructions. Counted repetitions are unrolled. */
const PROGRAM_SIZE_MAX = 4_000;
/** `call` and `return` copy all registers in one step. */
const RECURSIVE_REGISTERS_MAX = 128;

export type Instruction =
  /** Always fails. */
  | { readonly op: 'nowhere' }
  | { readonly op: 'character'; readonly matches: (code: number) => boolean }
  | { readonly op: 'place'; readonly holds: (text: string, place: number) => boolean }
  | { readonly op: 'reference'; readonly group: number; readonly ignoresCase: boolean }
  | { readonly op: 'jump'; to: number }
  /** Continues with the next instruction, and backtracks to `to`. With `isLate`, it tries `to` first. */
  | { readonly op: 'fork'; to: number; readonly isLate: boolean }
  | { readonly op: 'save'; readonly register: number }
  | { readonly op: 'set'; readonly register: number; readonly value: number }
  | { readonly op: 'copy'; readonly register: number; readonly from: number }
  /** Fails unless the register has that value, or without one any. */
  | { readonly op: 'holds'; readonly register: number; readonly value: number | undefined }
  /** Loops back to `to`, unless the iteration has consumed nothing since `register` was saved. */
  | { readonly op: 'again'; readonly to: number; readonly register: number }
  /** Opens an atomic group or lookaround: saves the stack's height in `register`, the place in the next. */
  | { readonly op: 'begin'; readonly register: number }
  /** Discards the choice points since `begin`. With `isLook`, it also returns to the saved place. */
  | { readonly op: 'commit'; readonly register: number; readonly isLook: boolean }
  /** Fails a negative lookaround whose body matched: unwinds the stack to `begin`, and backtracks. */
  | { readonly op: 'fail'; readonly register: number }
  /** For a lookbehind: pushes a choice point that retries its body from one character earlier. */
  | { readonly op: 'earlier' }
  /** For a lookbehind: fails unless its body has ended at the place that `begin` saved. */
  | { readonly op: 'reached'; readonly register: number }
  /** Jumps to `ifFound` or `ifMissed` if the run's result is memoized for this place; else continues. */
  | { readonly op: 'recall'; readonly run: number; ifFound: number; ifMissed: number }
  /** Saves in `register` where the run's characters end, before the pattern after the run is tried. */
  | { readonly op: 'end'; readonly run: number; readonly register: number }
  /** Memoizes a success, for the places from the run's start (in `register`) to its end (in `end`). */
  | {
      readonly op: 'found';
      readonly run: number;
      readonly register: number;
      readonly end: number;
      /** The run needs at least one character. */
      readonly isPlus: boolean;
    }
  /** Memoizes a failure, for the places from this one to the furthest that the run reached. */
  | { readonly op: 'missed'; readonly run: number }
  /** Stores the registers and the next instruction in a new frame, and jumps to a group's subroutine. */
  | { readonly op: 'call'; to: number }
  /** Restores the registers from the current frame, and continues after its `call`. */
  | { readonly op: 'return' }
  | { readonly op: 'match' };

/** The index of the instruction that always fails. The program begins after it. */
export const NOWHERE = 0;

/** A compiled backtracking program. */
export interface BacktrackingPattern {
  readonly source: string;
  readonly program: readonly Instruction[];
  readonly registerCount: number;
  readonly groupCount: number;
  /** The number of runs whose results are memoized: see `runOf`. */
  readonly runCount: number;
}

/**
 * With `isTest` the caller will not read the groups, so they are captured only if the pattern does.
 * @throws InvalidPattern for an invalid class or a missing group; UnknownConstruct beyond a limit.
 */
export function compileBacktracking(
  { source, root, groupCount }: PatternTree,
  isTest = false,
  sizeMax = PROGRAM_SIZE_MAX,
): BacktrackingPattern {
  const catches = !isTest || has(root, 'reference', 'captured');
  const assembler = new Assembler(2 * (groupCount + 1), catches, sizeMax);
  assembler.addRoot(root);
  assembler.addSubroutines(root);
  const { program, registerCount, runCount } = assembler;
  return { source, program, registerCount, groupCount, runCount };
}

/** An unbounded repetition of one character class, such as `.*`, and the pattern that follows it. */
interface Run {
  readonly characters: PatternNode & { readonly kind: 'repetition' };
  readonly rest: readonly PatternNode[];
}

/**
 * The run with which `part` begins, if its result can be memoized. If the rest reads no group, whether it
 * matches depends only on the place, so one attempt answers for other places within the run.
 */
function runOf(part: PatternNode): Run | undefined {
  const [characters, ...rest] = part.kind === 'sequence' ? part.parts : [part];
  if (characters?.kind !== 'repetition' || characters.part.kind !== 'character') return undefined;
  const { min, max } = characters.count;
  if (min > 1 || max !== Number.POSITIVE_INFINITY) return undefined;
  return has(part, 'reference', 'call', 'captured', 'called') ? undefined : { characters, rest };
}

class Assembler {
  readonly program: Instruction[] = [{ op: 'nowhere' }];
  /** The first registers hold the start and end of each group. */
  registerCount: number;
  runCount = 0;
  readonly #catches: boolean;
  readonly #sizeMax: number;
  readonly #calls: { readonly call: { to: number }; readonly group: number }[] = [];
  /** The register with the group of the innermost recursion, once a condition has asked for it. */
  #called: number | undefined;
  /** A repetition emits its nodes several times. */
  readonly #tests = new Map<PatternNode, (code: number) => boolean>();

  constructor(registerCount: number, catches: boolean, sizeMax: number) {
    this.#sizeMax = sizeMax;
    this.registerCount = registerCount;
    this.#catches = catches;
  }

  /** Emits the whole pattern, and memoizes failures if it begins with a run. */
  addRoot(root: PatternNode): void {
    const run = runOf(root);
    if (run === undefined) {
      this.add(root);
      this.emit({ op: 'match' });
      return;
    }
    const number = this.runCount++;
    this.emit({ op: 'recall', run: number, ifFound: NOWHERE, ifMissed: NOWHERE });
    const otherwise = this.#fork();
    this.#run(run, number);
    this.emit({ op: 'match' });
    otherwise.land();
    this.emit({ op: 'missed', run: number });
    this.emit({ op: 'jump', to: NOWHERE });
  }

  /** Emits a subroutine for each group that is called. A subroutine may add further calls. */
  addSubroutines(root: PatternNode): void {
    const starts = new Map<number, number>();
    const asksForCalls = has(root, 'called');
    for (const { call, group } of this.#calls) {
      if (!starts.has(group)) {
        starts.set(group, this.program.length);
        if (asksForCalls) this.emit({ op: 'set', register: this.#calledRegister(), value: group });
        this.add(groupIn(root, group) ?? root);
        this.emit({ op: 'return' });
      }
      call.to = starts.get(group) as number;
    }
    if (starts.size > 0 && this.registerCount > RECURSIVE_REGISTERS_MAX)
      throw new UnknownConstruct('a recursion and too many groups');
  }

  emit(instruction: Instruction): void {
    if (this.program.length >= this.#sizeMax) throw new UnknownConstruct('too many repetitions');
    this.program.push(instruction);
  }

  add(node: PatternNode): void {
    switch (node.kind) {
      case 'character': {
        const matches = this.#tests.get(node) ?? characterTestOf(node);
        this.#tests.set(node, matches);
        this.emit({ op: 'character', matches });
        break;
      }
      case 'member':
        this.emit({ op: 'character', matches: node.matches });
        break;
      case 'anchor':
        this.emit({ op: 'place', holds: placeTestOf(node) });
        break;
      case 'reference':
        this.emit({ op: 'reference', group: node.group(), ignoresCase: node.ignoresCase });
        break;
      case 'call': {
        const call: Instruction = { op: 'call', to: NOWHERE };
        this.emit(call);
        this.#calls.push({ call, group: node.group() });
        break;
      }
      case 'restart':
        this.emit({ op: 'save', register: 0 });
        break;
      case 'sequence':
        for (const part of node.parts) this.add(part);
        break;
      case 'choice':
        this.#choice(node.options);
        break;
      case 'repetition':
        this.#repetition(node);
        break;
      case 'group':
        if (this.#catches) this.#capture(node);
        else this.add(node.part);
        break;
      case 'atomic':
        this.#atomic(node.part);
        break;
      case 'look':
        this.#look(node);
        break;
      case 'conditional':
        this.#conditional(node);
        break;
      case 'captured':
        this.emit({ op: 'holds', register: 2 * node.group() + 1, value: undefined });
        break;
      case 'called':
        this.emit({ op: 'holds', register: this.#calledRegister(), value: node.group() || undefined });
        break;
    }
  }

  /** A back-reference within the group sees its previous text, so the new start waits in a register. */
  #capture({ part, number }: PatternNode & { kind: 'group' }): void {
    const start = has(part, 'reference') ? this.registerCount++ : 2 * number;
    this.emit({ op: 'save', register: start });
    this.add(part);
    if (start !== 2 * number) this.emit({ op: 'copy', register: 2 * number, from: start });
    this.emit({ op: 'save', register: 2 * number + 1 });
  }

  #calledRegister(): number {
    this.#called ??= this.registerCount++;
    return this.#called;
  }

  /** The commit discards the way to `no`, so that a failure of `yes` does not try it. */
  #conditional({ condition, yes, no }: PatternNode & { kind: 'conditional' }): void {
    const register = this.#begin();
    const otherwise = this.#fork();
    this.add(condition);
    this.emit({ op: 'commit', register, isLook: true });
    this.add(yes);
    const done: Instruction = { op: 'jump', to: 0 };
    this.emit(done);
    otherwise.land();
    this.add(no);
    done.to = this.program.length;
  }

  /** Emits a fork whose target is the next instruction emitted after the call of `land`. */
  #fork(isLate = false): { land: () => void } {
    const fork: Instruction = { op: 'fork', to: 0, isLate };
    this.emit(fork);
    return {
      land: () => {
        fork.to = this.program.length;
      },
    };
  }

  #choice(options: readonly PatternNode[]): void {
    const ends: { to: number }[] = [];
    options.forEach((option, place) => {
      const fork = place < options.length - 1 ? this.#fork() : undefined;
      this.add(option);
      if (fork === undefined) return;
      const end: Instruction = { op: 'jump', to: 0 };
      this.emit(end);
      ends.push(end);
      fork.land();
    });
    for (const end of ends) end.to = this.program.length;
  }

  #repetition({ part, count: { min, max, isLazy } }: PatternNode & { kind: 'repetition' }): void {
    if (isNothing(part)) {
      // Its groups capture the empty string, which a condition can tell from none.
      if (min > 0 || (max > 0 && !isLazy)) this.add(part);
      return;
    }
    for (let i = 0; i < min; i++) this.add(part);
    if (max === Number.POSITIVE_INFINITY) {
      this.#loop(part, isLazy);
      return;
    }
    const forks = [];
    for (let i = min; i < max; i++) {
      forks.push(this.#fork(isLazy));
      this.add(part);
    }
    for (const fork of forks) fork.land();
  }

  #loop(part: PatternNode, isLazy: boolean): void {
    const start = this.program.length;
    const fork = this.#fork(isLazy);
    if (mayBeEmpty(part)) {
      const register = this.registerCount++;
      this.emit({ op: 'save', register });
      this.add(part);
      this.emit({ op: 'again', to: start, register });
    } else {
      this.add(part);
      this.emit({ op: 'jump', to: start });
    }
    fork.land();
  }

  #begin(): number {
    const register = this.registerCount;
    this.registerCount += 2;
    this.emit({ op: 'begin', register });
    return register;
  }

  #atomic(part: PatternNode): void {
    const register = this.#begin();
    this.add(part);
    this.emit({ op: 'commit', register, isLook: false });
  }

  #look(node: LookNode): void {
    const { part, isBehind, isNot } = node;
    const run = isBehind ? undefined : runOf(part);
    if (run !== undefined) {
      this.#lookPastRun(node, run);
      return;
    }
    const register = this.#begin();
    const otherwise = isNot ? this.#fork() : undefined;
    if (isBehind) this.emit({ op: 'earlier' });
    this.add(part);
    if (isBehind) this.emit({ op: 'reached', register });
    this.emit(isNot ? { op: 'fail', register } : { op: 'commit', register, isLook: true });
    otherwise?.land();
  }

  /** Emits a memoized lookahead such as `(?=.*x)`, which is not retried from each place of the same run. */
  #lookPastRun({ part, isNot }: LookNode, run: Run): void {
    const number = this.runCount++;
    const recall: Instruction = { op: 'recall', run: number, ifFound: NOWHERE, ifMissed: NOWHERE };
    this.emit(recall);
    const register = this.#begin();
    const otherwise = this.#fork();
    const end = this.#run(run, number);
    // Captures are not memoized, so neither is the success of a lookahead that must capture.
    if (isNot || !this.#catches || !has(part, 'group'))
      this.emit({
        op: 'found',
        run: number,
        register: register + 1,
        end,
        isPlus: run.characters.count.min > 0,
      });
    if (isNot) {
      this.emit({ op: 'fail', register });
      otherwise.land();
      this.emit({ op: 'missed', run: number });
      recall.ifMissed = this.program.length;
      return;
    }
    this.emit({ op: 'commit', register, isLook: true });
    const done: Instruction = { op: 'jump', to: 0 };
    this.emit(done);
    otherwise.land();
    this.emit({ op: 'missed', run: number });
    this.emit({ op: 'jump', to: NOWHERE });
    done.to = this.program.length;
    recall.ifFound = this.program.length;
  }

  /** Emits a run and the pattern after it. Returns the register that holds where the run's characters end. */
  #run({ characters, rest }: Run, number: number): number {
    const register = this.registerCount++;
    this.add(characters);
    this.emit({ op: 'end', run: number, register });
    for (const part of rest) this.add(part);
    return register;
  }
}

function groupIn(node: PatternNode, number: number): PatternNode | undefined {
  if (node.kind === 'group' && node.number === number) return node;
  return childrenOf(node)
    .map((child) => groupIn(child, number))
    .find((found) => found !== undefined);
}

/** Whether the tree contains a node of one of the kinds. */
function has(node: PatternNode, ...kinds: PatternNode['kind'][]): boolean {
  return hasNode(node, (one) => kinds.includes(one.kind));
}

/** Whether the node matches only the empty string. Unrolling it might never reach the size limit. */
function isNothing(node: PatternNode): boolean {
  if (node.kind === 'sequence') return node.parts.every(isNothing);
  if (node.kind === 'group') return isNothing(node.part);
  return node.kind === 'repetition' && (node.count.max === 0 || isNothing(node.part));
}

function mayBeEmpty(node: PatternNode): boolean {
  switch (node.kind) {
    case 'character':
    case 'member':
      return false;
    case 'sequence':
      return node.parts.every(mayBeEmpty);
    case 'choice':
      return node.options.some(mayBeEmpty);
    case 'repetition':
      return node.count.min === 0 || mayBeEmpty(node.part);
    case 'group':
    case 'atomic':
      return mayBeEmpty(node.part);
    default:
      return true;
  }
}
