/**
 * Compiles function calls to closures.
 *
 * A closure cannot yield to the event loop, so a function that can be slow on large operands has a *long
 * form*: an estimate of its `effort`, and a generator (`steps`) for the same result. Such a call goes through
 * `frame.work.valueOf`, which runs it at once if it is cheap. Otherwise that aborts the row, runs the steps
 * with yields, and evaluates the row again with the result stored under the call's `site`.
 *
 * A function that is not `immutable` also gets the query's environment, such as the time.
 */
import { assert, finish, type Json, rounded, stringifyWithLongs } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import type {
  BuiltInFunction,
  CallSite,
  EnvironmentFunction,
  Evaluate,
  LongForm,
} from '../functions/built-in-function.ts';
import { effortOf, jsonSteps } from './long-values.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';

/** Caches the value of a row-independent evaluator in the frame, which lasts for one execution. */
export function onceInExecution(evaluator: Evaluator, binder: Binder): Evaluator {
  const slot = binder.layout.newSlot();
  return (frame) => {
    const known = frame.slots[slot];
    if (Array.isArray(known)) return known[0];
    const value = evaluator(frame);
    frame.work.keepConstant(value);
    frame.slots[slot] = value === undefined ? [] : [value];
    return value;
  };
}

/**
 * Compiles a call of a built-in function. Calls with few operands have specialized closures, because building
 * an operand array would cost more than most functions do.
 */
export function callOf(
  found: BuiltInFunction,
  given: readonly Evaluator[],
  call: CallSite,
  site: number,
): Evaluator {
  const operands = found.takesLongs === true ? given : given.map(withDoubles);
  if (found.volatility !== 'immutable') return callIn(found, operands, call, site);
  const evaluate = found.bind();
  return found.long === undefined
    ? plainCallOf(evaluate, operands)
    : longCallOf(evaluate, found.long(), operands, site);
}

function withDoubles(operand: Evaluator): Evaluator {
  return (frame) => rounded(operand(frame));
}

function plainCallOf(evaluate: Evaluate, operands: readonly Evaluator[]): Evaluator {
  const [first, second, third] = operands;
  if (first !== undefined && operands.length === 1) return (frame) => evaluate(first(frame));
  if (first !== undefined && second !== undefined && operands.length === 2) {
    return (frame) => evaluate(first(frame), second(frame));
  }
  if (first !== undefined && second !== undefined && third !== undefined && operands.length === 3) {
    return (frame) => evaluate(first(frame), second(frame), third(frame));
  }
  return (frame) => evaluate(...operands.map((operand) => operand(frame)));
}

/** Compiles a call that may be expensive for large operands. Small operands cost only a size check. */
function longCallOf(
  evaluate: Evaluate,
  { effort, steps, isAlwaysCounted = false }: LongForm,
  operands: readonly Evaluator[],
  site: number,
): Evaluator {
  const evaluateLong = (frame: Frame, values: readonly Value[]): Value =>
    frame.work.valueOf(
      site,
      effort(...values),
      // `evaluate` would compile a second time the pattern that `effort` has just compiled.
      () => (isAlwaysCounted ? finish(steps(...values)) : evaluate(...values)),
      () => steps(...values),
    );
  if (isAlwaysCounted) {
    return (frame) =>
      evaluateLong(
        frame,
        operands.map((operand) => operand(frame)),
      );
  }
  const [first, second, third] = operands;
  if (first !== undefined && operands.length === 1) {
    return (frame) => {
      const a = first(frame);
      return isSmall(a) ? evaluate(a) : evaluateLong(frame, [a]);
    };
  }
  if (first !== undefined && second !== undefined && operands.length === 2) {
    return (frame) => {
      const a = first(frame);
      const b = second(frame);
      return isSmall(a) && isSmall(b) ? evaluate(a, b) : evaluateLong(frame, [a, b]);
    };
  }
  if (first !== undefined && second !== undefined && third !== undefined && operands.length === 3) {
    return (frame) => {
      const a = first(frame);
      const b = second(frame);
      const c = third(frame);
      return isSmall(a) && isSmall(b) && isSmall(c) ? evaluate(a, b, c) : evaluateLong(frame, [a, b, c]);
    };
  }
  return (frame) => {
    const values = operands.map((operand) => operand(frame));
    return values.every(isSmall) ? evaluate(...values) : evaluateLong(frame, values);
  };
}

/** Calls on strings up to this length are not charged any effort. */
const SMALL_TEXT_MAX = 128;

function isSmall(value: Value): boolean {
  if (typeof value === 'string') return value.length <= SMALL_TEXT_MAX;
  return typeof value !== 'object' || value === null;
}

function callIn(
  found: EnvironmentFunction,
  operands: readonly Evaluator[],
  call: CallSite,
  site: number,
): Evaluator {
  const evaluate = found.bind(call);
  const [first, second] = operands;
  if (found.volatility === 'volatile') {
    return (frame) => {
      const values = operands.map((operand) => operand(frame));
      return frame.work.drawnAt(site, () => evaluate(frame.environment, ...values));
    };
  }
  const { long } = evaluate;
  if (long !== undefined) {
    return (frame) => {
      const { environment } = frame;
      const values = operands.map((operand) => operand(frame));
      if (values.every(isSmall)) return evaluate(environment, ...values);
      return frame.work.valueOf(
        site,
        long.effort(environment, ...values),
        () => evaluate(environment, ...values),
        () => long.steps(environment, ...values),
      );
    };
  }
  if (operands.length === 0) return (frame) => evaluate(frame.environment);
  if (first !== undefined && second !== undefined && operands.length === 2) {
    return (frame) => evaluate(frame.environment, first(frame), second(frame));
  }
  return (frame) => evaluate(frame.environment, ...operands.map((operand) => operand(frame)));
}

/** A call of a user-defined function. As in Azure, an undefined argument makes it undefined. */
export function userCallOf(name: string, operands: readonly Evaluator[], site: number): Evaluator {
  return (frame) => {
    const values = operands.map((operand) => operand(frame));
    if (!values.every((value) => value !== undefined)) return undefined;
    return frame.functions.valueOf(name, values, textOfOperands(values, site, frame));
  };
}

/** Builds `FunctionCall.text`. Serializing large operands is deferred, so that it can yield. */
function textOfOperands(operands: Json[], site: number, { work }: Frame): string {
  const write = () => stringifyWithLongs(operands);
  if (operands.every(isSmall)) return write();
  const effort = effortOf(operands);
  if (effort <= EFFORT_AT_ONCE) {
    work.effort += effort;
    return write();
  }
  const text = work.valueOf(site, effort, write, () => jsonSteps(operands));
  assert(typeof text === 'string', 'JSON is a text');
  return text;
}
