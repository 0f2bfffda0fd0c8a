/** The reductions behind `fold()`, `sum()`, `group()` and the like. */

import { add, divide, multiply, subtract } from '../language/arithmetic.ts';
import { compare } from '../language/compare.ts';
import { typed } from '../language/typed-number.ts';
import {
  checkValueSize,
  numberOf,
  setOf,
  type Token,
  Tree,
  unfold,
  type Value,
  ValueMap,
  ValueSet,
  weigh,
} from '../language/values.ts';
import type { Budget, Holding } from '../traversal/budget.ts';
import { type Frame, firstValues, hold, type Operator } from '../traversal/flow.ts';
import type { Accumulator } from '../traversal/side-effects.ts';
import type { Traverser } from '../traversal/traverser.ts';

type Combine = (a: Value, b: Value) => Value;

/** Zero in the narrowest type, so that a sum takes its type from its terms. */
const ZERO = typed('Byte', 0);

const OPERATORS: Record<string, Combine> = {
  sum: add,
  sumLong: add,
  minus: subtract,
  mult: multiply,
  div: divide,
  min: (a, b) => (compare(a, b) <= 0 ? a : b),
  max: (a, b) => (compare(a, b) >= 0 ? a : b),
  assign: (_, b) => b,
  and: (a, b) => a && b,
  or: (a, b) => a || b,
  addAll: (a, b) =>
    a instanceof ValueMap && b instanceof ValueMap
      ? new ValueMap([...a.entries(), ...b.entries()])
      : [...unfold(a), ...unfold(b)],
};

export function operatorOf({ name }: Token): Combine {
  return OPERATORS[name] as Combine;
}

/** Folds with an `Operator`. The folding is deferred to `result`, which can yield to other requests. */
export function reducing(operator: Token, initial: Value | undefined, budget: Budget): Accumulator {
  const pending: { value: Value; bulk: number }[] = [];
  const holding = budget.holding();
  let total = initial ?? null;
  return {
    add(value, { bulk }) {
      holding.add(value);
      pending.push({ value, bulk });
    },
    async result() {
      for (const { value, bulk } of pending.splice(0)) {
        for (let count = 0; count < bulk; count++) {
          total = operatorOf(operator)(total, value);
          await budget.spend(100 + weigh(total));
        }
      }
      holding.release();
      return total;
    },
  };
}

/** `count`, `sum`, `mean`, `min` or `max`. All but `count` skip nulls, and have no result without input. */
export function statistic(name: string): Accumulator {
  let count = 0;
  let total: Value | undefined;
  return {
    add(value, { bulk }) {
      if (value === null && name !== 'count') return;
      count += bulk;
      if (name === 'min' || name === 'max') total = OPERATORS[name]?.(total ?? value, value);
      else if (name !== 'count')
        total = add(total ?? ZERO, bulk === 1 ? value : multiply(value, typed('Byte', bulk)));
    },
    result() {
      if (name === 'count') return typed('Int64', count);
      return name === 'mean' && count > 0 ? typed('Double', numberOf(total) / count) : total;
    },
  };
}

export function listing(holding: Holding, initial: Value = []): Accumulator {
  const list = [...unfold(initial)];
  return {
    add(value, { bulk }) {
      checkValueSize(16 * (list.length + bulk));
      holding.add(value);
      holding.grow(16 * bulk);
      for (let count = 0; count < bulk; count++) list.push(value);
    },
    result: () => (initial instanceof ValueSet ? setOf(list) : [...list]),
  };
}

const entriesIn = (initial: Value | undefined) => (initial instanceof ValueMap ? initial.entries() : []);

export function counting(holding: Holding, initial?: Value): Accumulator {
  const counts = new ValueMap(entriesIn(initial).map(([key, count]) => [key, numberOf(count)]));
  return {
    add(key, { bulk }) {
      const count = counts.get(key);
      if (count === undefined) holding.add(key);
      counts.set(key, (count ?? 0) + bulk);
    },
    result: () => new ValueMap(counts.entries().map(([key, count]) => [key, typed('Int64', count)])),
  };
}

/** Each group's value is the first result of `reduce` over the group's members. */
export function grouping(reduce: Operator, frame: Frame, initial?: Value): Accumulator {
  const groups = new ValueMap<Traverser[]>();
  return {
    add(key, traverser) {
      const members = groups.get(key) ?? [];
      hold(traverser, frame.holding);
      if (members.push(traverser) > 1) return;
      frame.holding.add(key);
      groups.set(key, members);
    },
    async result() {
      const entries = groups.entries();
      const values = await firstValues(
        reduce,
        entries.map(([, members]) => members),
        frame,
      );
      const result = new ValueMap(entriesIn(initial));
      for (const [at, [key]] of entries.entries()) {
        const [before, value] = [result.get(key), values[at]];
        if (value !== undefined) result.set(key, Array.isArray(before) ? before.concat(value) : value);
      }
      return result;
    },
  };
}

/** Merges paths into a tree. */
export function treeOfPaths(holding: Holding): Accumulator {
  const root = new Tree();
  const copyOf = (tree: Tree): Tree =>
    new Tree(tree.entries().map(([key, child]) => [key, copyOf(child as Tree)]));
  return {
    add(path) {
      let node = root;
      checkValueSize(0, unfold(path).length);
      for (const value of unfold(path)) {
        if (node.get(value) === undefined) {
          holding.add(value);
          node.set(value, new Tree());
        }
        node = node.get(value) as Tree;
      }
    },
    result: () => copyOf(root),
  };
}
