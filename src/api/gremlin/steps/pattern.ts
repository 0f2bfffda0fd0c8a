/** `where()` and `match()`, in which `as()` at either end of a child traversal names a variable. */
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import { type Argument, type Call, type Step, Traversal } from '../language/syntax.ts';
import { isEqual, stringOf, unfold, type Value, ValueMap } from '../language/values.ts';
import {
  type Batch,
  collect,
  type Frame,
  filtering,
  firstValues,
  isComplete,
  type PerTraverser,
  paced,
  perBatch,
  projectRows,
  resultsOf,
  singles,
} from '../traversal/flow.ts';
import { mayBeLarge } from '../traversal/large-values.ts';
import { type Compiler, define, modulated, type StepTable, stringsOf } from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { connective } from './filter.ts';
import { selection } from './label.ts';

/** Rewrites `a.and().b.or().c` as `or(and(a, b), c)`. The start step of a root traversal stays outside. */
export function withoutInfix(calls: readonly Call[], isRoot = false): readonly Call[] {
  for (const name of ['or', 'and']) {
    const isInfix = (call: Call): boolean => call.name === name && call.args.length === 0;
    if (!calls.some(isInfix)) continue;
    const start = isRoot ? calls.findIndex((call, at) => at > 0 && call.name !== 'as') : 0;
    const operands: Call[][] = [[]];
    for (const call of calls.slice(start)) {
      if (isInfix(call)) operands.push([]);
      else operands.at(-1)?.push(call);
    }
    return [...calls.slice(0, start), { name, args: operands.map((operand) => new Traversal(operand)) }];
  }
  return calls;
}

interface Pattern {
  readonly start: string | undefined;
  readonly body: Call[];
  readonly end: string | undefined;
  /** The pattern's only step, if it is `and`, `or` or `not`. */
  readonly logic: Call | undefined;
}

function patternOf(argument: Argument | undefined): Pattern {
  if (!(argument instanceof Traversal)) fail('compile', 'A pattern must be a traversal.');
  const body = [...withoutInfix(argument.calls)];
  const logic = body.length === 1 ? body.find(({ name }) => ['and', 'or', 'not'].includes(name)) : undefined;
  const start = body[0]?.name === 'as' ? stringsOf(body.shift() as Call)[0] : undefined;
  const end = body.at(-1)?.name === 'as' ? stringsOf(body.pop() as Call)[0] : undefined;
  return { start, body, end, logic };
}

function whereTraversal(argument: Argument | undefined, compiler: Compiler): PerTraverser<boolean> {
  const { start, body, end, logic } = patternOf(argument);
  if (logic)
    return connective(
      logic.name,
      logic.args.map((arg) => whereTraversal(arg, compiler)),
    );
  const traversal = new Traversal(start === undefined ? body : [{ name: 'select', args: [start] }, ...body]);
  if (end === undefined) return compiler.test(traversal);
  // After a hop, the comparison is a filter like any other, and so narrows the hop's search.
  const isHopped = /^(out|in|both|(out|in|other)V)$/.test(body.at(-1)?.name ?? '');
  if (isHopped && body.every(({ name }) => /^((out|in|both|other)[EV]?|has\w*)$/.test(name)))
    return compiler.test(
      new Traversal([...traversal.calls, { name: 'where', args: [new Predicate('eq', end)] }]),
    );
  const child = compiler.child(traversal, 1);
  return async (batch, frame) => {
    const expected = await selection(end)(batch, frame);
    const isExpected = ({ origin, value }: Traverser): boolean =>
      expected[origin] !== undefined && isEqual(value, expected[origin]);
    return (await firstValues(child, singles(batch), frame, isExpected)).map((value) => value !== undefined);
  };
}

/** `where(P)`, in which the predicate's operands are step labels and stand for the labelled values. */
function wherePredicate(step: Step, predicate: Predicate, compiler: Compiler): PerTraverser<boolean> {
  const ring = compiler.ring(step);
  const [start] = stringsOf(step);
  const columns = [
    start === undefined ? ring(0) : selection(start, ring(0)),
    ...predicate.operands.flat().map((label, at) => selection(stringOf(label), ring(at + 1))),
  ];
  const holds = ([subject = null, ...values]: Value[]): boolean => {
    const bound = predicate.map((labels) => {
      const own = values.splice(0, unfold(labels).length);
      return own.length === 1 ? (own[0] ?? null) : own.flat();
    });
    return bound.test(subject);
  };
  return async (batch, frame) => {
    const results: boolean[] = [];
    for (const row of await projectRows(columns, batch, frame)) {
      if (row.some(mayBeLarge)) await frame.run.budget.turn();
      results.push(isComplete(row) && holds(row));
    }
    return results;
  };
}

/** One pattern of `match()`: it can run once the variables in `needs` are bound. */
interface Clause {
  readonly needs: readonly string[];
  readonly binds: readonly string[];
  apply(batch: Batch, frame: Frame): Promise<Batch>;
}

/** The variables that a filter pattern reads. */
function variablesOf(argument: Argument): string[] {
  if (argument instanceof Predicate) return argument.operands.flat().map(stringOf);
  if (typeof argument === 'string') return [argument];
  const { start, end, logic, body } = patternOf(argument);
  const inner = logic ?? (body[0]?.name === 'where' ? body[0] : undefined);
  return [start ?? [], end ?? [], inner?.args.flatMap(variablesOf) ?? []].flat();
}

function bindingClause(start: string, { body, end }: Pattern, compiler: Compiler): Clause {
  const child = compiler.child(new Traversal(body), end === undefined ? 1 : Infinity);
  const bind = (parent: Traverser, results: Batch): Batch => {
    if (end === undefined) return results.length > 0 ? [parent] : [];
    const bound = parent.lastAt(end);
    return results
      .filter(({ value }) => bound === undefined || isEqual(value, bound))
      .map((result) => result.labelled([end]));
  };
  return {
    needs: [start],
    binds: end === undefined ? [] : [end],
    async apply(batch, frame) {
      const results = await resultsOf(
        child,
        batch.map((traverser) => traverser.at(traverser.lastAt(start) ?? null)),
        frame,
        end === undefined ? 1 : Infinity,
      );
      return batch.flatMap((parent, at) => bind(parent, results[at] ?? []));
    },
  };
}

function clausesOf(argument: Argument, compiler: Compiler): Clause[] {
  const pattern = patternOf(argument);
  const { start, logic } = pattern;
  if (start !== undefined) return [bindingClause(start, pattern, compiler)];
  if (logic?.name === 'and') return logic.args.flatMap((arg) => clausesOf(arg, compiler));
  if (logic?.name === 'or') {
    const branches = logic.args.map((arg) => clausesOf(arg, compiler));
    const apply: Clause['apply'] = async (batch, frame) => {
      const solutions: Batch[] = [];
      for (const branch of branches) solutions.push(await solve(branch, batch, frame));
      return solutions.flat();
    };
    return [
      { needs: branches.flatMap(inputsOf), binds: branches.flat().flatMap(({ binds }) => binds), apply },
    ];
  }
  const filter = filtering(whereTraversal(argument, compiler));
  return [
    {
      needs: variablesOf(argument),
      binds: [],
      apply: (batch, frame) => collect(filter([batch], frame), frame.holding),
    },
  ];
}

/** The variables that some clause needs and no clause binds. */
function inputsOf(clauses: readonly Clause[]): string[] {
  const bound = new Set(clauses.flatMap(({ binds }) => binds));
  return clauses.flatMap(({ needs }) => needs).filter((name) => !bound.has(name));
}

/** Applies the clauses in an order in which each has its variables. Clauses that only filter go first. */
async function solve(clauses: readonly Clause[], batch: Batch, frame: Frame): Promise<Batch> {
  if (clauses.length === 0 || batch.length === 0) return batch;
  const isBound = (name: string): boolean => batch.every((traverser) => traverser.lastAt(name) !== undefined);
  const ready = clauses.filter(({ needs }) => needs.every(isBound));
  const next =
    ready.find(({ binds }) => binds.every(isBound)) ??
    ready[0] ??
    fail('runtime', 'The provided match pattern is unsolvable.');
  const rest = clauses.filter((clause) => clause !== next);
  const holding = frame.run.budget.holding();
  const partial = await collect([await next.apply(batch, frame)], holding);
  const solutions = await collect(
    perBatch((part) => solve(rest, part, frame))(paced([partial], frame.run.budget), frame),
    holding,
  );
  holding.release();
  return solutions;
}

const match = define('Child+', ({ args }, compiler) => {
  const clauses = args.flatMap((arg) => clausesOf(arg, compiler));
  const variables = [...new Set(clauses.flatMap(({ needs, binds }) => [...needs, ...binds]))];
  const start =
    inputsOf(clauses)[0] ?? variables[0] ?? fail('compile', 'A match() pattern must start with as().');
  return perBatch(async (batch, frame) => {
    const started = batch.map((traverser) =>
      traverser.lastAt(start) === undefined ? traverser.labelled([start]) : traverser,
    );
    return (await solve(clauses, started, frame)).map((solution) => {
      const bound = variables.filter((name) => solution.lastAt(name) !== undefined);
      return solution.moveTo(new ValueMap(bound.map((name) => [name, solution.lastAt(name) ?? null])));
    });
  });
});

export const PATTERN_STEPS: StepTable = {
  match,
  where: modulated('Child | String? P', ['by'], (step, compiler) => {
    const last = step.args.at(-1);
    return filtering(
      last instanceof Predicate ? wherePredicate(step, last, compiler) : whereTraversal(last, compiler),
    );
  }),
};
