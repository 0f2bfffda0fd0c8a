/** Compiles a MongoDB query filter to a predicate on documents. */

import { mapSteps, StepCounter, type Steps } from '../../../base/index.ts';
import {
  type Doc,
  doc,
  fail,
  firstName,
  isDoc,
  isNullish,
  isTruthy,
  keyOf,
  MongoError,
  Regex,
  toNumber,
  type Value,
} from '../bson/index.ts';
import {
  allPass,
  type Context,
  compileExpression,
  compileWhere,
  computedOnce,
  entryOf,
  mismatch,
  needArray,
  needDoc,
  needInteger,
  needString,
  resumably,
  somePass,
  splitPath,
  TEXT_SCORES,
} from '../expression/index.ts';
import { geoTest, type Nearness, nearOperator, prepareRegion } from './geo-tests.ts';
import { compileSchema } from './json-schema.ts';
import {
  alongPath,
  comparedValues,
  type Predicate,
  someElement,
  type Trace,
  type ValueTest,
} from './path-walk.ts';
import { textTest } from './text-search.ts';
import { implicitTest, isOperatorDoc, VALUE_TESTS } from './value-tests.ts';

/** The operators on a field that are not in `VALUE_TESTS`. */
const FIELD_OPERATORS = [
  ...['$ne', '$nin', '$not', '$exists', '$regex', '$options', '$size', '$elemMatch', '$all'],
  ...['$geoWithin', '$within', '$geoIntersects', '$near', '$nearSphere', '$geoNear'],
];

/** In `$all`, a document that starts with an unknown operator is a value. */
function isCondition(member: Value): boolean {
  const name = isDoc(member) ? firstName(member) : '';
  return FIELD_OPERATORS.includes(name) || entryOf(VALUE_TESTS, name) !== undefined;
}

/** A compiled filter. */
export interface Matcher {
  test(root: Doc): boolean;
  /** The index of the array element that made the document match. */
  position(root: Doc): number | undefined;
  /** Set if the filter has `$near`: results are to be sorted by distance. */
  readonly near?: Nearness | undefined;
  /** Whether one test may take long. A caller that can wait then runs each as a step of its `Evaluator`. */
  readonly mayBeSlow?: boolean;
}

const PATHLESS = new Set([
  '$and',
  '$or',
  '$nor',
  '$expr',
  '$text',
  '$where',
  '$jsonSchema',
  '$comment',
  '$sampleRate',
  '$alwaysTrue',
  '$alwaysFalse',
]);
/** The work of testing one condition on a field, and one that searches text or geometry. */
const CONDITION_WORK = 64;
const SEARCH_WORK = 16_384;
const QUICK_WORK_MAX = 32 * CONDITION_WORK;
/** `$all` searches an array once for each of this many members, and hashes it for more. */
const SEARCHED_MEMBERS_MAX = 16;
const OPEN_COST = /^\$(expr|where|regex|jsonSchema|bits)/;
const NEAR = ['$near', '$nearSphere', '$geoNear'];

/** Whether a part of a filter has an operator whose cost the number of conditions does not bound. */
function hasOpenCost(part: Value): boolean {
  if (!isDoc(part)) return part instanceof Regex || (Array.isArray(part) && part.some(hasOpenCost));
  for (const [name, operand] of part)
    if ((name[0] === '$' && OPEN_COST.test(name)) || hasOpenCost(operand)) return true;
  return false;
}

/** Compiles a query filter. With `isNested`, operators that need a whole document are refused. */
export function compileFilter(filter: Doc, context: Context, isNested = false): Matcher {
  return matcherOf(filter, context, new FilterCompiler(context, isNested));
}

/** For the filter of a command on a collection, such as `find` or `update`. Only that may have `$where`. */
export function compileCommandFilter(filter: Doc, context: Context): Matcher {
  return matcherOf(filter, context, new FilterCompiler(context, false, true));
}

function matcherOf(filter: Doc, context: Context, compiler: FilterCompiler): Matcher {
  const predicate = compiler.filter(filter);
  const { work } = compiler;
  const mayBeSlow = work > QUICK_WORK_MAX || hasOpenCost(filter);
  // A repeated step may build its filter again, so the journal knows a filter by its first name.
  const testSlowly = (root: Doc): boolean => {
    const match = resumably(firstName(filter), () => predicate(root) && root);
    // It may also decode its document again.
    const score = match && match !== root ? TEXT_SCORES.get(match) : undefined;
    if (score !== undefined) TEXT_SCORES.set(root, score);
    return match !== false;
  };
  return {
    test(root) {
      context.evaluator?.budget.add(work);
      return mayBeSlow ? testSlowly(root) : predicate(root);
    },
    mayBeSlow,
    position(root) {
      const trace: Trace = {};
      return resumably('$', () => (predicate(root, trace) ? trace.position : undefined));
    },
    near: compiler.near,
  };
}

/**
 * The parts of a filter that `prepareFilters` visits in one step, and the fewest branches that it compiles.
 */
const PARTS_PER_STEP = 256;
const COMPILING_WORK = 2_048;
const LOGICAL = ['$and', '$or', '$nor'];
/** The branches of logical operators, compiled without a collation. */
const preparedBranches = new WeakMap<Value[], { readonly branches: Predicate[]; readonly work: number }>();

/**
 * Compiles the long lists of branches and the large geometries within a value in steps. `compileFilter`,
 * which cannot yield, then finds them ready. Errors are left to that.
 */
export function* prepareFilters(
  part: Doc | Value[],
  context: Pick<Context, 'nowMs' | 'random'>,
  visited = new StepCounter(PARTS_PER_STEP),
): Steps<void> {
  for (const [name, operand] of part.entries()) {
    visited.add();
    if (visited.isDue()) yield;
    if (name === '$in' || name === '$expr' || !(isDoc(operand) || Array.isArray(operand))) continue;
    if (name === '$geometry' && isDoc(operand)) yield* prepareRegion(operand);
    else yield* prepareFilters(operand, context, visited);
    if (isDoc(operand) || operand.length < PARTS_PER_STEP || !LOGICAL.includes(name as string)) continue;
    // A nested filter refuses the operators that depend on the collection or on variables.
    const compiler = new FilterCompiler(context, true);
    try {
      const branches = yield* mapSteps(operand, COMPILING_WORK, (one) =>
        compiler.filter(needDoc(one, name as string, 2)),
      );
      preparedBranches.set(operand, { branches, work: compiler.work });
    } catch (error) {
      if (!(error instanceof MongoError)) throw error;
    }
  }
}

/** Whether a condition holds operators on a value, rather than a filter on its fields. */
export const isValueCondition = (condition: Doc): boolean =>
  isOperatorDoc(condition) && !PATHLESS.has(firstName(condition));

/** Compiles the operand of `$elemMatch` into a test of one element. */
export function compileElementTest(condition: Doc, context: Context): ValueTest {
  return elementTestOf(condition, new FilterCompiler(context, true));
}

function elementTestOf(condition: Doc, compiler: FilterCompiler): ValueTest {
  const isOfValue = isValueCondition(condition);
  const predicate = isOfValue ? compiler.operators([], condition) : compiler.filter(condition);
  return (element) => {
    if (isOfValue || isDoc(element)) return predicate(element);
    return Array.isArray(element) && predicate(new Map(element.map((member, index) => [`${index}`, member])));
  };
}

function allOf(predicates: Predicate[]): Predicate {
  if (predicates.length === 1) return predicates[0] as Predicate;
  return (value, trace) => allPass(predicates, (predicate) => predicate(value, trace));
}

const negation =
  (predicate: Predicate): Predicate =>
  (value) =>
    !predicate(value);

function regexOperand(operators: Doc): Regex {
  const pattern = operators.get('$regex');
  const flags = operators.has('$options') ? needString(operators.get('$options'), '$options', 2) : '';
  if (!(pattern instanceof Regex)) return new Regex(needString(pattern, '$regex', 2), flags);
  if (flags && pattern.flags) fail(51075, 'options set in both $regex and $options');
  return new Regex(pattern.pattern, flags || pattern.flags);
}

class FilterCompiler {
  near: Nearness | undefined;
  /** The work of one test, without that of expressions. */
  work = 0;
  readonly #context: Context;
  readonly #isNested: boolean;
  readonly #allowsWhere: boolean;
  #whereCount = 0;

  constructor(context: Context, isNested: boolean, allowsWhere = false) {
    this.#allowsWhere = allowsWhere;
    this.#context = context;
    this.#isNested = isNested;
  }

  filter(filter: Doc): Predicate {
    return allOf(
      this.#scriptsLast(filter, ([name, operand]) =>
        /^\$(?!(ref|id|db)$)/.test(name)
          ? this.#pathless(name, operand)
          : this.#field(splitPath(name), operand),
      ),
    );
  }

  /** As in MongoDB, a `$where` sees only the documents that the other terms leave undecided. */
  #scriptsLast<Term>(terms: Iterable<Term>, compile: (term: Term) => Predicate): Predicate[] {
    const [plain, scripted]: [Predicate[], Predicate[]] = [[], []];
    for (const term of terms) {
      const countBefore = this.#whereCount;
      const predicate = compile(term);
      (this.#whereCount > countBefore ? scripted : plain).push(predicate);
    }
    return scripted.length === 0 ? plain : [...plain, ...scripted];
  }

  operators(parts: string[], operators: Doc): Predicate {
    const nearName = NEAR.find((name) => operators.has(name));
    if (nearName === undefined)
      return allOf([...operators].map(([name, operand]) => this.#operator(parts, name, operand, operators)));
    if (this.near || this.#isNested)
      fail('BadValue', `${nearName} is allowed once, at the top level of a filter`);
    const near = nearOperator(parts, nearName, operators);
    this.near = near;
    return (root) => near.nearest(root as Doc) !== undefined;
  }

  #nested<T>(compile: (inner: FilterCompiler) => T): T {
    const inner = new FilterCompiler(this.#context, true);
    const compiled = compile(inner);
    this.work += inner.work;
    return compiled;
  }

  #field(parts: string[], operand: Value): Predicate {
    this.work += CONDITION_WORK;
    return isOperatorDoc(operand)
      ? this.operators(parts, operand as Doc)
      : alongPath(parts, implicitTest(operand, this.#context.collation), true);
  }

  #logical(name: string, operand: Value): Predicate {
    const nearBefore = this.near;
    const list = needArray(operand, name, 2);
    const prepared = this.#context.collation ? undefined : preparedBranches.get(list);
    this.work += prepared?.work ?? 0;
    const branches =
      prepared?.branches ?? this.#scriptsLast(list, (branch) => this.filter(needDoc(branch, name, 2)));
    if (branches.length === 0) fail('BadValue', '$and/$or/$nor must be a nonempty array');
    if (name === '$and' || (name === '$or' && branches.length === 1)) return allOf(branches);
    if (this.near !== nearBefore) fail('BadValue', `$near is not allowed inside ${name}`);
    const any: Predicate = (root, trace) =>
      somePass(branches, (branch) => branch(root) && (!trace || branch(root, trace)));
    return name === '$or' ? any : negation(any);
  }

  #pathless(name: string, operand: Value): Predicate {
    if (this.#isNested && (name === '$expr' || name === '$text'))
      fail('BadValue', `${name} can only be applied to the top-level document`);
    switch (name) {
      case '$and':
      case '$or':
      case '$nor':
        return this.#logical(name, operand);
      case '$expr': {
        const expression = compileExpression(operand, this.#context);
        return (root) => isTruthy(expression(root as Doc));
      }
      case '$text':
        this.work += SEARCH_WORK;
        return textTest(operand, this.#context);
      case '$jsonSchema':
        return compileSchema(operand);
      case '$comment':
        return () => true;
      case '$alwaysTrue':
      case '$alwaysFalse':
        needInteger(operand, name, 9, 1, 1);
        return () => name === '$alwaysTrue';
      case '$sampleRate': {
        const rate = toNumber(operand);
        if (!(rate >= 0 && rate <= 1)) mismatch(2, name, 'a number from 0 to 1', operand);
        return () => this.#context.random() < rate;
      }
      case '$where': {
        if (!this.#allowsWhere) fail('BadValue', '$where is not allowed in this context');
        this.#whereCount++;
        const test = compileWhere(operand, this.#context);
        return (root) => test(root as Doc);
      }
      default:
        return fail('BadValue', `unknown top level operator: ${name}`);
    }
  }

  #all(parts: string[], members: Value[]): Predicate {
    if (members.some(isCondition) && !members.every((one) => isDoc(one) && firstName(one) === '$elemMatch'))
      fail('BadValue', '$all takes only values, or only $elemMatch conditions');
    if (members.length === 0) return () => false;
    const testOf = (one: Value) =>
      this.#field(parts, isDoc(one) && !isCondition(one) ? doc({ $eq: one }) : one);
    const isPlain = (one: Value) => !isCondition(one) && !isNullish(one) && !(one instanceof Regex);
    if (members.length <= SEARCHED_MEMBERS_MAX) return allOf(members.map(testOf));
    const { collation } = this.#context;
    const [keys, valuesOf] = [
      members.filter(isPlain).map((one) => keyOf(one, collation)),
      comparedValues(parts),
    ];
    const hasAll: Predicate = (root) => {
      const values = valuesOf(root as Doc);
      return computedOnce(CONDITION_WORK * values.length, () => {
        const present = new Set(values.map((value) => keyOf(value, collation)));
        return keys.every((key) => present.has(key));
      });
    };
    // The last member gives the position for `$`.
    return allOf([
      hasAll,
      ...members.filter((one, at) => !isPlain(one) || at === members.length - 1).map(testOf),
    ]);
  }

  #operator(parts: string[], name: string, operand: Value, siblings: Doc): Predicate {
    switch (name) {
      case '$ne':
        if (operand instanceof Regex) fail('BadValue', "Can't have regex as arg to $ne.");
        return negation(this.#operator(parts, '$eq', operand, siblings));
      case '$nin':
        return negation(this.#operator(parts, '$in', needArray(operand, name, 2), siblings));
      case '$not':
        if (!(operand instanceof Regex) && !isOperatorDoc(operand))
          fail('BadValue', '$not needs a regex or a document of operators');
        return negation(this.#nested((inner) => inner.#field(parts, operand)));
      case '$exists': {
        const exists = alongPath(parts, (value) => value !== undefined, true);
        return isTruthy(operand) ? exists : negation(exists);
      }
      case '$regex':
        return this.#field(parts, regexOperand(siblings));
      case '$options':
        return siblings.has('$regex') ? () => true : fail('BadValue', '$options needs a $regex');
      case '$size': {
        const length = needInteger(operand, name, 2, 0);
        return alongPath(parts, (value) => Array.isArray(value) && value.length === length, false);
      }
      case '$elemMatch': {
        const test = this.#nested((inner) => elementTestOf(needDoc(operand, name, 2), inner));
        return alongPath(
          parts,
          (value, trace) => Array.isArray(value) && someElement(value, test, trace),
          false,
        );
      }
      case '$all':
        return this.#all(parts, needArray(operand, name, 2));
      case '$geoWithin':
      case '$within':
      case '$geoIntersects':
        this.work += SEARCH_WORK;
        return alongPath(parts, geoTest(name, operand), true);
    }
    const build = entryOf(VALUE_TESTS, name) ?? fail('BadValue', `unknown operator: ${name}`);
    return alongPath(parts, build(operand, this.#context.collation, name), true);
  }
}
