/**
 * Finds what the steps after `V()`, `E()` or a hop require of its results, so that the index can narrow its
 * search. Those steps stay in the traversal, so it is safe to miss a requirement.
 */
import type { Condition } from '../graph/conditions.ts';
import { Predicate } from '../language/predicate.ts';
import { type Argument, asPredicate, type Call, type Step, Traversal, uses } from '../language/syntax.ts';
import { Element } from '../language/values.ts';
import { hasEffects } from '../traversal/demand.ts';
import { checkSignature, stringsOf } from '../traversal/step.ts';
import { conditionsOf, FILTER_STEPS } from './filter.ts';
import { withoutInfix } from './pattern.ts';

export interface Requirements {
  readonly conditions: Condition[];
  /** The step labels whose values the element must equal. */
  readonly labels: string[];
}

/** Steps that pass an element on, or not, whatever other elements there are. `identity()` ends a pushdown. */
const FILTERS = /^(has|hasId|hasLabel|hasNot|is|and|or|not|filter|where|as|simplePath|order)$/;
const END_STEPS = /^(in|out|other)V$/;

function isFilter(call: Call): boolean {
  if (call.name === 'dedup') return call.args.length + modulatorsIn(call).length === 0;
  if (!FILTERS.test(call.name)) return false;
  return !hasEffects({ modulators: [], leading: 0, ...call }) && !uses(call.args, /^fail$/);
}

const modulatorsIn = (call: Call): readonly Call[] => (call as Partial<Step>).modulators ?? [];

/**
 * What an element needs for the calls to give a result. With `end`, the calls start at an edge, and the
 * requirements are those of the vertex to which a step with such a name leads.
 */
export function requirementsOf(calls: readonly Call[], end?: readonly string[]): Requirements {
  const found: Requirements = { conditions: [], labels: [] };
  const rebound = new Set<string>();
  // `dedup()` keeps an element's first traverser, which need not be the one with the right label.
  let isDeduplicated = false;
  const add = ({ conditions, labels }: Requirements): void => {
    found.conditions.push(...conditions);
    if (!isDeduplicated) found.labels.push(...labels.filter((label) => !rebound.has(label)));
  };
  for (const [at, call] of calls.entries()) {
    const next = calls[at + 1];
    if (end?.includes(call.name)) add(requirementsOf(calls.slice(at + 1)));
    else if (end === undefined && next?.name === 'is') found.conditions.push(...valueTestOf(call, next));
    if (!isFilter(call) || next?.name === 'by') break;
    isDeduplicated ||= call.name === 'dedup';
    if (call.name === 'as') for (const label of stringsOf(call)) rebound.add(label);
    else add(requirementsOfFilter(call, end));
  }
  return found;
}

/** For `values('x').is(…)`, `id().is(…)` and `label().is(…)`. */
function valueTestOf({ name, args }: Call, { args: [test] }: Call): Condition[] {
  if (test === undefined || test instanceof Traversal) return [];
  const isProperty = name === 'values' && args.length === 1 && typeof args[0] === 'string';
  if (!isProperty && name !== 'id' && name !== 'label') return [];
  return [{ name: isProperty ? String(args[0]) : name, predicate: asPredicate(test) }];
}

function requirementsOfFilter(call: Call, end: readonly string[] | undefined): Requirements {
  const { name, args } = call;
  const [first] = args;
  if (first instanceof Traversal && /^(and|or|filter|where)$/.test(name)) {
    const children = args.map((child) => requirementsOf(callsOfChild(child, name === 'where'), end));
    const anyOf = children.map(({ conditions }) => conditions);
    if (name !== 'or') return { conditions: anyOf.flat(), labels: children.flatMap(({ labels }) => labels) };
    return { conditions: anyOf.every(({ length }) => length > 0) ? [{ name: '', anyOf }] : [], labels: [] };
  }
  if (end !== undefined) return { conditions: [], labels: [] };
  if (name === 'is' && first instanceof Element)
    return { conditions: [{ name: 'id', predicate: new Predicate('eq', first.id) }], labels: [] };
  if (name === 'where' && first instanceof Predicate && modulatorsIn(call).length === 0) {
    const label = first.name === 'eq' ? first.operand : undefined;
    return { conditions: [], labels: typeof label === 'string' ? [label] : [] };
  }
  const signature = name.startsWith('has') ? FILTER_STEPS[name]?.signature : undefined;
  if (signature !== undefined) checkSignature(call, signature);
  return { conditions: conditionsOf(call) ?? [], labels: [] };
}

/** Steps that give no result without an input. `count()` and `fold()`, for example, do. */
function needsInput({ name }: Call): boolean {
  return (
    FILTERS.test(name) ||
    END_STEPS.test(name) ||
    /^((out|in|both)E?|values|id|label|dedup|limit|by)$/.test(name)
  );
}

/** The calls of a filter's child. None if the child can have a result although its first filters fail. */
function callsOfChild(child: Argument, isPattern: boolean): readonly Call[] {
  const calls = child instanceof Traversal ? withoutInfix(child.calls) : [];
  // In a pattern of `where()`, a first `as()` selects another value, and a last one compares with its label.
  if (calls[0]?.name === 'as' || !calls.every(needsInput)) return [];
  const last = calls.at(-1);
  if (!isPattern || last?.name !== 'as') return calls;
  return [...calls.slice(0, -1), { name: 'where', args: [new Predicate('eq', stringsOf(last)[0] ?? null)] }];
}
