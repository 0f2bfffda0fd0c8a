/** Compiles an aggregation expression to a closure, resolving its field paths, variables and operators. */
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
import { STRING_OPERATORS } from './string-operators.ts';

const OPERATORS: Operators = {
  ...LOGIC_OPERATORS,
  ...MATH_OPERATORS,
  ...STRING_OPERATORS,
  ...REGEX_OPERATORS,
  ...ARRAY_OPERATORS,
  ...OBJECT_OPERATORS,
  ...DATE_OPERATORS,
  ...TYPE_OPERATORS,
  ...FOLD_OPERATORS,
};
const REFUSED = new Set(['$function', '$accumulator', '$toHashedIndexKey']);

/**
 * An evaluation cannot yield to other requests, so its work is bounded. Work is counted in bytes computed,
 * plus `STEP_WORK` for each step of a loop, which allows about four million steps.
 */
const WORK_MAX = 512 * 1024 * 1024;
const STEP_WORK = 112;
/** The work that costs one request unit: about a millisecond. */
const WORK_PER_UNIT = 2 * 1024 * 1024;

/** Compiles an aggregation expression. Field paths start at `current` if it is given. */
export function compileExpression(spec: MaybeValue, context: Context, current?: Cell): Expression {
  const budget = { work: 0 };
  const cells = new Map<string, Cell>(
    [...(context.variables ?? [])].map(([name, value]) => [name, { value }]),
  );
  if (current) cells.set('CURRENT', current);
  const expression = new Compiler(context, cells, budget).compile(spec);
  if (typeof spec !== 'object') return expression;
  return (root) => {
    budget.work = 0;
    return expression(root);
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
  readonly #budget: { work: number };

  constructor(context: Context, cells: ReadonlyMap<string, Cell>, budget: { work: number }) {
    this.context = context;
    this.#cells = cells;
    this.#budget = budget;
  }

  bind(name: MaybeValue, cell: Cell): Scope {
    return new Compiler(this.context, new Map(this.#cells).set(variableName(name), cell), this.#budget);
  }

  charge(value: MaybeValue): number {
    const bytes = checkValueSize(heapSize(value, MEMORY_BYTES_MAX));
    this.spend(STEP_WORK + bytes);
    return bytes;
  }

  spend(work: number): void {
    this.#budget.work += work;
    if (this.context.tally !== undefined) this.context.tally.computed += work / WORK_PER_UNIT;
    if (this.#budget.work > WORK_MAX)
      fail('ExceededMemoryLimit', 'An expression does too much work for one document');
  }

  compile(spec: MaybeValue): Expression {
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
    const { nowMs, clusterTime } = this.context;
    if (name === 'ROOT' || name === 'CURRENT') return undefined;
    if (name === 'REMOVE') return { value: undefined };
    if (name === 'NOW') return { value: new DateTime(nowMs) };
    if (name === 'CLUSTER_TIME' && clusterTime) return { value: clusterTime };
    return fail(17276, `Use of undefined variable: ${name}`);
  }
}
