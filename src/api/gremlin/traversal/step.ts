/** How steps are declared: a signature of argument types, and a function that builds the operator. */
import { type Argument, type Call, cannotBind, type Step, typeOf } from '../language/syntax.ts';
import type { Operator, PerTraverser, Projection, Run } from './flow.ts';

export interface Compiler {
  readonly run: Run;
  /** Compiles a child traversal. `wanted` is `Position.wanted` for the child's last step. */
  child(traversal: Argument | undefined, wanted?: number): Operator;
  /** The first result of a child traversal, or a constant. */
  value(argument: Argument | undefined): Projection;
  /** Whether a child traversal has a result, or a predicate holds. */
  test(argument: Argument | undefined): PerTraverser<boolean>;
  /** The argument of a `by()`: a traversal, a property key or a token. The default is the value itself. */
  by(argument: Argument | undefined): Projection;
  /** Returns the step's `by()` modulator for each index. As in TinkerPop, they repeat in rotation. */
  ring(step: Step): (index: number) => Projection;
}

/** Where a step stands in its traversal. */
export interface Position {
  /** The step is the first of the root traversal. */
  readonly isStart: boolean;
  /** The step is not inside a child traversal. */
  readonly isRoot: boolean;
  readonly previous: readonly Step[];
  /**
   * The steps not yet compiled. A step removes those whose work it takes over, as `V()` does with `has()`.
   */
  readonly following: Step[];
  /** How many of the step's results per origin may be enough; Infinity unless a limit follows. */
  readonly wanted: number;
}

export interface StepDefinition {
  readonly signature: RegExp;
  readonly modulators: readonly string[];
  build(step: Step, compiler: Compiler, position: Position): Operator;
}

export type StepTable = Record<string, StepDefinition>;

const TYPE_ALIASES: Record<string, string> = {
  Any: '\\w+',
  Child: 'GraphTraversal',
  Value: '(?!GraphTraversal,|P,|Strategy,)\\w+',
};

/** Compiles a regular expression over argument types, such as `Scope? Number`. */
export function signatureOf(pattern: string): RegExp {
  const source = pattern.replace(/[A-Z]\w*/g, (type) => `(?:${TYPE_ALIASES[type] ?? type},)`);
  return new RegExp(`^(?:${source.replaceAll(' ', '')})$`);
}

const ARGUMENTS_MAX = 10_000;

export function checkSignature(call: Call, signature: RegExp): void {
  if (call.args.length > ARGUMENTS_MAX || !signature.test(call.args.map((arg) => `${typeOf(arg)},`).join('')))
    cannotBind(call);
}

export function define(pattern: string, build: StepDefinition['build']): StepDefinition {
  return modulated(pattern, [], build);
}

export function modulated(
  pattern: string,
  modulators: string[],
  build: StepDefinition['build'],
): StepDefinition {
  return { signature: signatureOf(pattern), modulators, build };
}

/** The arguments of each modulator of one name. */
export function modulatorsOf(step: Step, name: string): (readonly Argument[])[] {
  return step.modulators.filter((call) => call.name === name).map(({ args }) => args);
}

/** The string arguments, also those inside a list. */
export function stringsOf({ args }: Call): string[] {
  return args.flat().filter((arg) => typeof arg === 'string');
}
