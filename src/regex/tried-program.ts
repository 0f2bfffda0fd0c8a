/**
 * Patterns that no automaton can search for, as programs for `BacktrackingMatcher`: instructions that are
 * tried one way after the other.
 */
import { type LookNode, type PatternNode, parsePattern, UnknownConstruct } from './pattern-tree.ts';

/** Instructions of a pattern: repetitions are written out. */
const PROGRAM_SIZE_MAX = 4_000;

export type Instruction =
  /** This way leads nowhere. */
  | { readonly op: 'nowhere' }
  | { readonly op: 'character'; readonly matches: (code: number) => boolean }
  | { readonly op: 'place'; readonly holds: (text: string, place: number) => boolean }
  | { readonly op: 'reference'; readonly group: number; readonly ignoresCase: boolean }
  | { readonly op: 'jump'; to: number }
  /** Goes on, and to `to` when that leads nowhere; with `isLate` the other way round. */
  | { readonly op: 'fork'; to: number; readonly isLate: boolean }
  | { readonly op: 'save'; readonly register: number }
  /** Again from `to`, unless nothing was matched since `register` was saved. */
  | { readonly op: 'again'; readonly to: number; readonly register: number }
  /** Remembers which ways are open, and with it the place. */
  | { readonly op: 'begin'; readonly register: number }
  /** Gives up the ways opened since; back to the place then, if `isLook`. */
  | { readonly op: 'commit'; readonly register: number; readonly isLook: boolean }
  /** Gives up the ways opened since, and the one that was to be taken if nothing matched. */
  | { readonly op: 'fail'; readonly register: number }
  /** Also from one character earlier. */
  | { readonly op: 'earlier' }
  /** Whether this is the place remembered. */
  | { readonly op: 'reached'; readonly register: number }
  /** To `ifFound` or `ifMissed` where that is known of a run; else on. */
  | { readonly op: 'recall'; readonly run: number; ifFound: number; ifMissed: number }
  /** The characters of a run end here; what follows them is yet to be found. */
  | { readonly op: 'end'; readonly run: number; readonly register: number }
  /** What follows a run was found; `register` has where the run began and `end` where it ended. */
  | {
      readonly op: 'found';
      readonly run: number;
      readonly register: number;
      readonly end: number;
      /** The run has at least one character. */
      readonly isPlus: boolean;
    }
  /** It was not found, from this place on. */
  | { readonly op: 'missed'; readonly run: number }
  | { readonly op: 'match' };

/** Where the instruction is that leads nowhere. The program begins behind it. */
export const NOWHERE = 0;

/** A pattern made ready to be searched for. */
export interface BacktrackingPattern {
  readonly source: string;
  readonly program: readonly Instruction[];
  readonly registerCount: number;
  readonly groupCount: number;
  /** Runs of which is remembered what followed them: see `Assembler.#run`. */
  readonly runCount: number;
}

/**
 * `isTest`: nobody will ask what groups took.
 * @throws InvalidPattern for what is no pattern; UnknownConstruct, whose message says what is not known.
 */
export function compileBacktracking(
  pattern: string,
  modifiers: string,
  isTest = false,
  sizeMax = PROGRAM_SIZE_MAX,
): BacktrackingPattern {
  const { root, groupCount } = parsePattern(pattern, modifiers);
  const assembler = new Assembler(2 * (groupCount + 1), !isTest || has(root, 'reference'), sizeMax);
  assembler.addRoot(root);
  const { program, registerCount, runCount } = assembler;
  return { source: pattern, program, registerCount, groupCount, runCount };
}

/** Any number of characters of one kind, such as `.*`, and what follows them. */
interface Run {
  readonly characters: PatternNode & { readonly kind: 'repetition' };
  readonly rest: readonly PatternNode[];
}

/**
 * The run that a part begins with, if what follows it depends on nothing but the place: then it is found, or
 * not, from all places in the run alike.
 */
function runOf(part: PatternNode): Run | undefined {
  const [characters, ...rest] = part.kind === 'sequence' ? part.parts : [part];
  if (characters?.kind !== 'repetition' || characters.part.kind !== 'character') return undefined;
  const { min, max } = characters.count;
  if (min > 1 || max !== Number.POSITIVE_INFINITY || has(part, 'reference')) return undefined;
  return { characters, rest };
}

class Assembler {
  readonly program: Instruction[] = [{ op: 'nowhere' }];
  /** The first ones hold where groups begin and end. */
  registerCount: number;
  runCount = 0;
  readonly #catches: boolean;
  readonly #sizeMax: number;

  constructor(registerCount: number, catches: boolean, sizeMax: number) {
    this.#sizeMax = sizeMax;
    this.registerCount = registerCount;
    this.#catches = catches;
  }

  /** The whole pattern. */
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

  emit(instruction: Instruction): void {
    if (this.program.length >= this.#sizeMax) throw new UnknownConstruct('too many repetitions');
    this.program.push(instruction);
  }

  add(node: PatternNode): void {
    switch (node.kind) {
      case 'character':
        this.emit({ op: 'character', matches: node.matches });
        break;
      case 'place':
        this.emit({ op: 'place', holds: node.holds });
        break;
      case 'reference':
        this.emit({ op: 'reference', group: node.group(), ignoresCase: node.ignoresCase });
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
        if (!this.#catches) {
          this.add(node.part);
          break;
        }
        this.emit({ op: 'save', register: 2 * node.number });
        this.add(node.part);
        this.emit({ op: 'save', register: 2 * node.number + 1 });
        break;
      case 'atomic':
        this.#atomic(node.part);
        break;
      case 'look':
        this.#look(node);
        break;
    }
  }

  /** A fork whose other way begins where `land` is called. */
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
    if (isNothing(part)) return;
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

  /** A lookahead such as `(?=.*x)`: it is not sought again from each place of the same run. */
  #lookPastRun({ part, isNot }: LookNode, run: Run): void {
    const number = this.runCount++;
    const recall: Instruction = { op: 'recall', run: number, ifFound: NOWHERE, ifMissed: NOWHERE };
    this.emit(recall);
    const register = this.#begin();
    const otherwise = this.#fork();
    const end = this.#run(run, number);
    // What groups took is not remembered.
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

  /** Returns the register that holds where its characters ended. */
  #run({ characters, rest }: Run, number: number): number {
    const register = this.registerCount++;
    this.add(characters);
    this.emit({ op: 'end', run: number, register });
    for (const part of rest) this.add(part);
    return register;
  }
}

/** Whether there is a node of a kind in a tree. */
function has(node: PatternNode, kind: PatternNode['kind']): boolean {
  if (node.kind === kind) return true;
  if (node.kind === 'sequence') return node.parts.some((part) => has(part, kind));
  if (node.kind === 'choice') return node.options.some((option) => has(option, kind));
  return 'part' in node && has(node.part, kind);
}

/** Such a part could be written out for ever, and the program would not grow. */
function isNothing(node: PatternNode): boolean {
  if (node.kind === 'sequence') return node.parts.every(isNothing);
  if (node.kind === 'group') return isNothing(node.part);
  return node.kind === 'repetition' && (node.count.max === 0 || isNothing(node.part));
}

function mayBeEmpty(node: PatternNode): boolean {
  switch (node.kind) {
    case 'character':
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
