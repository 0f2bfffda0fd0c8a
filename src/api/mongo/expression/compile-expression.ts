/** Compiles an aggregation expression to a closure, resolving its field paths, variables and operators. */

import { WORK_PER_UNIT } from '../../../base/index.ts';
import {
  DateTime,
  type Doc,
  doc,
  fail,
  firstName,
  heapSize,
  isDoc,
  type MaybeValue,
  show,
  unsupported,
  type Value,
} from '../bson/index.ts';
import { FOLD_OPERATORS } from './accumulators.ts';
import { ARRAY_OPERATORS } from './array-operators.ts';
import { TYPE_OPERATORS } from './conversion.ts';
import { DATE_OPERATORS } from './date-operators.ts';
import { Evaluation, type Program } from './evaluation.ts';
import { LOGIC_OPERATORS } from './logic-operators.ts';
import { MATH_OPERATORS } from './math-operators.ts';
import { OBJECT_OPERATORS } from './object-operators.ts';
import {
  type Cell,
  type Context,
  checkValueSize,
  type Expression,
  fieldPath,
  MEMORY_BYTES_MAX,
  needDoc,
  type Operators,
  type Scope,
} from './operator.ts';
import { REGEX_OPERATORS } from './regex.ts';
import { SCRIPT_OPERATORS } from './script-operators.ts';
import { SET_OPERATORS } from './set-operators.ts';
import { STRING_OPERATORS } from './string-operators.ts';

const OPERATORS: Operators = {
  ...LOGIC_OPERATORS,
  ...MATH_OPERATORS,
  ...STRING_OPERATORS,
  ...REGEX_OPERATORS,
  ...ARRAY_OPERATORS,
  ...SET_OPERATORS,
  ...OBJECT_OPERATORS,
  ...DATE_OPERATORS,
  ...TYPE_OPERATORS,
  ...FOLD_OPERATORS,
  ...SCRIPT_OPERATORS,
};
const REFUSED = new Set(['$toHashedIndexKey']);

const WORK_PER_BYTE = 0.5;
const ELEMENT_WORK = 8;
/** A computed value costs as much work as this many more bytes. */
const VALUE_BYTES = 112;

/** Compiles an aggregation expression. Field paths start at `current` if it is given. */
export function compileExpression(spec: MaybeValue, context: Context, current?: Cell): Expression {
  const program: Program = { expression: () => undefined, evaluation: undefined };
  const cells = new Map<string, Cell>(
    [...(context.variables ?? [])].map(([name, value]) => [name, { value }]),
  );
  if (current) cells.set('CURRENT', current);
  const compiler = new Compiler(context, cells, program);
  if (!isDoc(spec) && !Array.isArray(spec)) return compiler.build(spec);
  program.expression = compiler.compile(spec);
  const { evaluator } = context;
  return (root) => {
    if (Evaluation.running !== undefined) return Evaluation.running.include(program, root);
    const evaluation = new Evaluation(program, root);
    return evaluator ? evaluator.resultOf(spec, evaluation) : (evaluation.resume(Infinity) as MaybeValue);
  };
}

export const isOperatorName = (name: string): boolean => Object.hasOwn(OPERATORS, name) || REFUSED.has(name);

/** Compiles a `let` option into a function that gives all variables, those of the context included. */
export function compileLet(spec: MaybeValue, context: Context): (root: Doc) => Doc {
  const variables = [...needDoc(spec ?? doc(), 'let', 14)].map(
    ([name, value]) => [variableName(name), compileExpression(value, context)] as const,
  );
  // A variable may hold a missing value.
  return (root) =>
    new Map([
      ...(context.variables ?? []),
      ...variables.map(([name, value]) => [name, value(root) as Value] as const),
    ]);
}

/** The values of a command's `let` option; each may use the ones before it. */
export function evaluateLet(spec: MaybeValue, context: Context): Doc {
  const variables = new Map(context.variables);
  for (const [name, value] of needDoc(spec ?? doc(), 'let', 14))
    variables.set(variableName(name), compileExpression(value, { ...context, variables })(doc()) as Value);
  return variables;
}

function variableName(name: MaybeValue): string {
  if (typeof name === 'string' && /^(CURRENT|[a-z\u0080-\uffff][\w\u0080-\uffff]*)$/.test(name)) return name;
  return fail('FailedToParse', `${show(name)} is not a valid name for a user variable`);
}

/** Follows a path, mapping it over the documents in arrays. */
function follow(value: MaybeValue, parts: readonly string[], at: number): MaybeValue {
  if (at === parts.length) return value;
  if (isDoc(value)) return follow(value.get(parts[at] as string), parts, at + 1);
  if (!Array.isArray(value)) return undefined;
  return value
    .filter(isDoc)
    .map((element) => follow(element, parts, at))
    .filter((found) => found !== undefined);
}

class Compiler implements Scope {
  readonly context: Context;
  readonly #cells: ReadonlyMap<string, Cell>;
  readonly #program: Program;

  constructor(context: Context, cells: ReadonlyMap<string, Cell>, program: Program) {
    this.context = context;
    this.#cells = cells;
    this.#program = program;
  }

  get evaluation(): Evaluation {
    return this.#program.evaluation as Evaluation;
  }

  bind(name: MaybeValue, cell: Cell): Scope {
    return new Compiler(this.context, new Map(this.#cells).set(variableName(name), cell), this.#program);
  }

  charge(value: MaybeValue): number {
    if (this.evaluation.isResuming) return 0;
    const bytes = checkValueSize(heapSize(value, MEMORY_BYTES_MAX));
    this.spend(VALUE_BYTES + bytes);
    return bytes;
  }

  spend(bytes: number): void {
    const { evaluation, context } = this;
    if (bytes === 0 || evaluation.isResuming) return;
    if (context.tally !== undefined) context.tally.computed += (bytes * WORK_PER_BYTE) / WORK_PER_UNIT;
    evaluation.spend(bytes * WORK_PER_BYTE);
  }

  compile(spec: MaybeValue): Expression {
    const built = this.build(spec);
    if (isDoc(spec) || Array.isArray(spec)) return (root) => this.evaluation.call(built, root);
    if (typeof spec !== 'string' || !/^\$.*\./.test(spec)) return built;
    // A dotted path may be mapped over an array.
    const mapped: Expression = (root) => {
      const value = built(root);
      if (Array.isArray(value)) this.evaluation.work += ELEMENT_WORK * value.length;
      return value;
    };
    return (root) => this.evaluation.call(mapped, root);
  }

  /** Like `compile`, but the evaluation does not keep the value. */
  build(spec: MaybeValue): Expression {
    if (typeof spec === 'string' && spec.startsWith('$')) return this.#path(spec);
    if (Array.isArray(spec)) {
      const elements = spec.map((element) => this.compile(element));
      return (root) => this.#charged(elements.map((element) => element(root) ?? null));
    }
    if (!isDoc(spec)) return () => spec;
    const name = firstName(spec);
    if (!name.startsWith('$')) return this.#object(spec);
    if (spec.size > 1)
      fail(15983, `An object representing an expression must have exactly one field: ${show(spec)}`);
    if (REFUSED.has(name)) throw unsupported(name);
    const operator = OPERATORS[name] ?? fail('InvalidPipelineOperator', `Unrecognized expression '${name}'`);
    return operator(spec.get(name) as Value, this, name);
  }

  #charged(value: Value): Value {
    this.charge(value);
    return value;
  }

  #object(spec: Doc): Expression {
    const fields = [...spec].map(([name, field]) => {
      if (fieldPath(name).length > 1) fail(16412, `FieldPath field names may not contain '.': ${name}`);
      return { name, evaluate: this.compile(field) };
    });
    return (root) => {
      const result: Doc = new Map();
      for (const { name, evaluate } of fields) {
        const value = evaluate(root);
        if (value !== undefined) result.set(name, value);
      }
      return this.#charged(result);
    };
  }

  #path(spec: string): Expression {
    if (spec === '$') fail(16872, "'$' by itself is not a valid FieldPath");
    const [name = '', ...parts] = fieldPath(
      spec.startsWith('$$') ? spec.slice(2) : `CURRENT.${spec.slice(1)}`,
    );
    const cell = this.#cells.get(name) ?? this.#systemVariable(name);
    if (cell === undefined) return (root) => follow(root, parts, 0);
    return () => follow(cell.value, parts, 0);
  }

  /** Undefined for `ROOT` and `CURRENT`, which mean the document itself. */
  #systemVariable(name: string): Cell | undefined {
    const { nowMs, clusterTime, userRoles } = this.context;
    if (name === 'ROOT' || name === 'CURRENT') return undefined;
    if (name === 'REMOVE') return { value: undefined };
    if (name === 'NOW') return { value: new DateTime(nowMs) };
    if (name === 'CLUSTER_TIME' && clusterTime) return { value: clusterTime };
    if (name === 'USER_ROLES' && userRoles) return { value: userRoles() };
    return fail(17276, `Use of undefined variable: ${name}`);
  }
}
