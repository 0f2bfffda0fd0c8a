/**
 * A pattern as a nondeterministic automaton that reads one character at a time (Thompson's construction, with
 * Pike's threads). It prefers the same matches as RE2.
 *
 * The library `re2js` cannot yield during a search, so it gets only short texts (`isShort` in regex.ts), and
 * long ones come here. The length of a text must not change an answer. Next to a final line feed the anchors
 * here follow PCRE and differ from the library's, so such a search comes here at any length.
 *
 * `place` is the current offset in the text. A thread's `places` are the offsets that its groups captured.
 */
import { type AutomatonNode, automatonTreeOf, nameOf, type Repetition } from './automaton-tree.ts';
import { cachedClass } from './character-class.ts';
import { type CharacterTest, testsOf } from './large-classes.ts';
import type { Anchor, PatternNode, Re2Class } from './pattern-node.ts';

/** Stands for the character before the start of a text, and for the one after its end. */
export const NO_CHARACTER = -1;
/** Stands for a line feed that ends the text, before which `\Z` holds. */
export const FINAL_LINE_FEED = -2;
export const LINE_FEED = 10;

/** The steps charged when the library compiles a character class, and when it tests a character. */
const STEPS_OF_COMPILING = 2_048;
const STEPS_OF_TESTING = 16;
/** Copying this many capture offsets counts as one step. */
const PLACES_PER_STEP = 8;
/** The most required literals that a search checks first. Each costs a pass over the text. */
const LITERALS_MAX = 4;

/** One shape for all operations keeps the loop of `advance` monomorphic. */
class Instruction {
  /** The number of the last `advance` that has reached this instruction. */
  visit = 0;
  /** For `fork`, the branch of lower priority. For `behind` and `notBehind`, that lookbehind's `end`. */
  other: Instruction = this;
  next: Instruction = this;
  /** For `character`, whether it matches a code point. For `anchor`, whether it holds between two of them. */
  test: (code: number, before: number) => boolean = isNever;
  /** For `save`, the index in a thread's `places`. */
  slot = 0;
  readonly id: number;
  readonly op: 'character' | 'anchor' | 'fork' | 'save' | 'behind' | 'notBehind' | 'end' | 'match';

  constructor(id: number, op: Instruction['op']) {
    this.id = id;
    this.op = op;
  }
}

export interface Thread {
  readonly at: Instruction;
  /** Where the match began; -1 for a thread that runs a lookbehind. */
  readonly start: number;
  /** The start and end offsets of groups 1 to the highest one requested; -1 for a group that is unset. */
  readonly places: readonly number[];
}

export class Nfa {
  /** The steps since a search last yielded. A step is about one instruction that one thread executes. */
  steps = 0;
  /** The thread that reached the end of the pattern in the last `advance`, if any. */
  matched: Thread | undefined;
  /**
   * The threads at the start of a text, one for each lookbehind. They run over the whole text, and before the
   * other threads at each character.
   */
  readonly initial: readonly Thread[];
  /** A match can begin only at the start of a text. */
  readonly isAnchored: boolean;
  /** Some substrings that every match contains, longest first. */
  readonly literals: readonly string[];
  /** The pattern is nothing but its one literal. */
  readonly isLiteral: boolean;
  readonly #start: Instruction;
  readonly #lookbehindEnds: Instruction[] = [];
  readonly #classes = new Map<string, (code: number) => boolean>();
  readonly #forks: Instruction[] = [];
  readonly #placesAtForks: (readonly number[])[] = [];
  /** A reused buffer. Its first `#leftCount` threads have survived the character of the current `advance`. */
  readonly #left: Thread[] = [];
  #leftCount = 0;
  #size = 0;
  #visit = 0;

  constructor(pattern: PatternNode) {
    const { root, lookbehinds } = automatonTreeOf(pattern);
    const anything: AutomatonNode = { kind: 'character', classes: [{ source: '.', flags: 's' }] };
    this.initial = lookbehinds.map((part) => {
      const end = this.#add('end');
      this.#lookbehindEnds.push(end);
      return { at: this.#loop(anything, false, this.#compile(part, end)).fork, start: -1, places: [] };
    });
    this.#start = this.#compile(root, this.#add('match'));
    this.isAnchored = isAnchored(root);
    this.literals = literalsOf(root)
      .sort((a, b) => b.length - a.length)
      .slice(0, LITERALS_MAX);
    this.isLiteral = this.literals.length === 1 && sequenceOf(root).every((part) => literalOf(part) !== '');
  }

  /**
   * Feeds the character `code` at offset `place` to the threads, and returns those that survive, in order of
   * priority. `before` is the preceding code unit. If `unset` is given, a new thread also starts here, with
   * `unset` as its capture offsets.
   */
  advance(
    threads: readonly Thread[],
    place: number,
    before: number,
    code: number,
    unset: readonly number[] | undefined,
  ): Thread[] {
    this.#leftCount = 0;
    this.#visit++;
    this.matched = undefined;
    let hasMatch = false;
    for (let index = 0; index < threads.length && !hasMatch; index++) {
      const { at, start, places } = threads[index] as Thread;
      hasMatch = this.#follow(at, start, places, place, before, code);
    }
    if (unset !== undefined && !hasMatch) this.#follow(this.#start, place, unset, place, before, code);
    return this.#leftCount === 1 ? [this.#left[0] as Thread] : this.#left.slice(0, this.#leftCount);
  }

  /** Follows a thread through its forks. Returns true at a match, which ends all lower-priority threads. */
  #follow(
    first: Instruction,
    start: number,
    firstPlaces: readonly number[],
    place: number,
    before: number,
    code: number,
  ): boolean {
    const visit = this.#visit;
    let places = firstPlaces;
    for (let at = first, open = 0; ;) {
      let goesOn = false;
      if (at.visit !== visit) {
        at.visit = visit;
        this.steps++;
        switch (at.op) {
          case 'character':
            if (code !== NO_CHARACTER && at.test(code === FINAL_LINE_FEED ? LINE_FEED : code, before))
              this.#left[this.#leftCount++] = { at: at.next, start, places };
            break;
          case 'fork':
            this.#forks[open] = at.other;
            this.#placesAtForks[open++] = places;
            goesOn = true;
            break;
          case 'anchor':
            goesOn = at.test(code, before);
            break;
          case 'save':
            if (at.slot < places.length) {
              places = places.with(at.slot, place);
              this.steps += Math.floor(places.length / PLACES_PER_STEP);
            }
            goesOn = true;
            break;
          case 'behind':
          case 'notBehind':
            // The lookbehind's threads have already run in this `advance`. If one of them reached its `end`,
            // the lookbehind matches text that ends at this offset.
            goesOn = (at.other.visit === visit) === (at.op === 'behind');
            break;
          case 'end':
            break;
          case 'match':
            this.matched = { at, start, places };
            return true;
        }
      }
      if (goesOn) at = at.next;
      else if (open === 0) return false;
      else {
        at = this.#forks[--open] as Instruction;
        places = this.#placesAtForks[open] as readonly number[];
      }
    }
  }

  #add(op: Instruction['op'], fields?: Partial<Instruction>): Instruction {
    return Object.assign(new Instruction(this.#size++, op), fields);
  }

  /** Compiles `node` so that it continues at `next`, and returns its first instruction. */
  #compile(node: AutomatonNode, next: Instruction): Instruction {
    switch (node.kind) {
      case 'character': {
        const only = node.literal?.codePointAt(0);
        const test = only === undefined ? this.#classOf(node.classes) : (code: number) => code === only;
        return this.#add('character', { test, next });
      }
      case 'anchor':
        return this.#add('anchor', { test: ANCHORS[node.anchor], next });
      case 'sequence':
        return node.parts.reduceRight((rest, part) => this.#compile(part, rest), next);
      case 'choice':
        return node.parts
          .map((part) => this.#compile(part, next))
          .reduceRight((other, option) => this.#add('fork', { next: option, other }));
      case 'group': {
        const slot = 2 * (node.number - 1);
        const end = this.#add('save', { slot: slot + 1, next });
        return this.#add('save', { slot, next: this.#compile(node.part, end) });
      }
      case 'lookbehind': {
        const other = this.#lookbehindEnds[node.index] as Instruction;
        return this.#add(node.isNot ? 'notBehind' : 'behind', { other, next });
      }
      case 'repetition':
        return this.#repetition(node, next);
    }
  }

  #repetition({ part, min, max, isLazy }: Repetition, next: Instruction): Instruction {
    const optional = (body: Instruction) => this.#add('fork', branches(body, next, isLazy));
    let first = next;
    let copies = min;
    if (max === Number.POSITIVE_INFINITY) {
      const { fork, body } = this.#loop(part, isLazy, next);
      // An empty iteration would die at the fork that it came from, so such a loop gets a second fork.
      first = min > 0 ? body : mayBeEmpty(part) ? optional(body) : fork;
      copies--;
    } else for (let count = min; count < max; count++) first = optional(this.#compile(part, first));
    for (; copies > 0; copies--) first = this.#compile(part, first);
    return first;
  }

  #loop(part: AutomatonNode, isLazy: boolean, next: Instruction): { fork: Instruction; body: Instruction } {
    const fork = this.#add('fork');
    const body = this.#compile(part, fork);
    return { fork: Object.assign(fork, branches(body, next, isLazy)), body };
  }

  /** The library decides which characters a class has. It compiles the class when a thread first needs it. */
  #classOf(classes: readonly Re2Class[]): (code: number) => boolean {
    const source = nameOf(classes);
    let tests: CharacterTest[] | undefined;
    const test =
      this.#classes.get(source) ??
      cachedClass((character) => {
        this.steps += tests === undefined ? STEPS_OF_COMPILING : STEPS_OF_TESTING;
        tests ??= testsOf(classes);
        return tests.some((has) => has(character));
      });
    this.#classes.set(source, test);
    return test;
  }
}

function branches(body: Instruction, exit: Instruction, isLazy: boolean): Partial<Instruction> {
  return isLazy ? { next: exit, other: body } : { next: body, other: exit };
}

function isNever(): boolean {
  return false;
}

function isWord(code: number): boolean {
  const lower = code | 0x20;
  return (lower >= 0x61 && lower <= 0x7a) || (code >= 0x30 && code <= 0x39) || code === 0x5f;
}

const ANCHORS: Readonly<Record<Anchor, Instruction['test']>> = {
  '\\A': (_, before) => before === NO_CHARACTER,
  '\\z': (code) => code === NO_CHARACTER,
  '\\Z': (code) => code === NO_CHARACTER || code === FINAL_LINE_FEED,
  '^': (code, before) => before === NO_CHARACTER || (before === LINE_FEED && code !== NO_CHARACTER),
  $: (code) => code === NO_CHARACTER || code === FINAL_LINE_FEED || code === LINE_FEED,
  '\\b': (code, before) => isWord(code) !== isWord(before),
  '\\B': (code, before) => isWord(code) === isWord(before),
};

/** Maps all characters that anchors cannot tell from `code` to one representative. */
export function representativeOf(code: number): number {
  if (code === FINAL_LINE_FEED) return LINE_FEED;
  if (code === NO_CHARACTER || code === LINE_FEED) return code;
  return isWord(code) ? 0x61 : 0x20;
}

function mayBeEmpty(node: AutomatonNode): boolean {
  if (node.kind === 'sequence') return node.parts.every(mayBeEmpty);
  if (node.kind === 'choice') return node.parts.some(mayBeEmpty);
  if (node.kind === 'repetition' && node.min === 0) return true;
  return 'part' in node ? mayBeEmpty(node.part) : node.kind !== 'character';
}

function isAnchored(node: AutomatonNode): boolean {
  if (node.kind === 'sequence') return node.parts.some(isAnchored);
  if (node.kind === 'choice') return node.parts.every(isAnchored);
  return node.kind === 'group' ? isAnchored(node.part) : node.kind === 'anchor' && node.anchor === '\\A';
}

function sequenceOf(node: AutomatonNode): readonly AutomatonNode[] {
  return node.kind === 'sequence' ? node.parts : [node];
}

function literalOf(node: AutomatonNode): string {
  return node.kind === 'character' ? (node.literal ?? '') : '';
}

function literalsOf(node: AutomatonNode): string[] {
  const literals = [''];
  for (const part of sequenceOf(node)) {
    const literal = literalOf(part);
    const isRequired = part.kind === 'group' || (part.kind === 'repetition' && part.min > 0);
    if (literal !== '') literals[literals.length - 1] += literal;
    else literals.push(...(isRequired ? literalsOf(part.part) : []), '');
  }
  return literals.filter((literal) => literal !== '');
}
