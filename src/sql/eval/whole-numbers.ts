/**
 * Functions of integers reckon with 64 bits, and numbers have 53: between such functions, from the text of a
 * query and into texts, integers are handed on digit by digit beside the number that all others see.
 */
import { integerOf, type Json, stringifyJson } from '../../base/index.ts';
import { emptyObject, type Value } from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import type { IntegerOperation } from '../functions/built-in-function.ts';
import { reckon, toInteger, toNumber } from '../functions/integer-functions.ts';
import type { ConstantNode, Expression } from '../syntax/syntax.ts';
import { asConstructor, isLongInteger, isPath, mayBeRounded, withItemDigits } from './item-digits.ts';
import { checkRowLength } from './long-values.ts';
import { rowText } from './row-text.ts';

/** Undefined when the value is no integer of 64 bits. */
type Whole = (frame: Frame) => bigint | undefined;

/** The value as JSON; undefined for undefined. */
type Write = (frame: Frame) => string | undefined;

/** Its JSON may say more than its value does. */
interface ExactEvaluator extends Evaluator {
  readonly write: Write;
}

interface WholeEvaluator extends ExactEvaluator {
  readonly whole: Whole;
}

function withWhole(evaluate: Evaluator, whole: Whole): WholeEvaluator {
  const write: Write = (frame) => whole(frame)?.toString() ?? JSON.stringify(evaluate(frame));
  return Object.assign(evaluate, { whole, write });
}

function isExact(evaluator: Evaluator): evaluator is ExactEvaluator {
  return 'write' in evaluator;
}

function isKnownWhole(evaluator: Evaluator): evaluator is WholeEvaluator {
  return 'whole' in evaluator;
}

/** The literal as an evaluator. */
export function literalOf({ value, digits }: ConstantNode): Evaluator {
  return digits === undefined ? () => value : withWhole(() => value, always(limited(digits)));
}

/** `array` is what `literals` are: constants, and numbers with a minus. */
export function literalArrayOf(array: Json[], literals: readonly Expression[]): Evaluator {
  const evaluate = () => array;
  if (!literals.some((literal) => digitsIn(literal) !== undefined)) return evaluate;
  return withText(evaluate, () => {
    let place = 0;
    const texts: string[] = [];
    for (const literal of literals) {
      if (literal.kind === 'constant' && literal.value === undefined) continue;
      const value = array[place++];
      const digits = digitsIn(literal);
      const whole = digits && limited(literal.kind === 'unary' ? -digits : digits);
      texts.push(whole?.toString() ?? JSON.stringify(value));
    }
    return `[${texts.join(',')}]`;
  });
}

/** Without its sign. */
function digitsIn(literal: Expression): bigint | undefined {
  const number = literal.kind === 'unary' ? literal.operand : literal;
  return number.kind === 'constant' ? number.digits : undefined;
}

/** The text is made when it is first asked for: few constants are written. */
function withText(evaluate: Evaluator, write: () => string | undefined): ExactEvaluator {
  let text: string | undefined;
  return Object.assign(evaluate, { write: () => (text ??= write()) });
}

/** `value` is what `evaluator` gives for every row. */
export function constantOf(evaluator: Evaluator, value: Value, frame: Frame): Evaluator {
  if (isKnownWhole(evaluator)) return withWhole(() => value, always(evaluator.whole(frame)));
  return isExact(evaluator) ? withText(() => value, writtenIn(frame, evaluator)) : () => value;
}

// A function of its own: of what a closure names, all others made beside it keep everything.
function writtenIn(frame: Frame, { write }: ExactEvaluator): () => string | undefined {
  return () => write(frame);
}

/** `evaluate` gives the same as `evaluator`. */
export function withDigitsOf(evaluator: Evaluator, evaluate: Evaluator): Evaluator {
  if (isKnownWhole(evaluator)) return withWhole(evaluate, evaluator.whole);
  return isExact(evaluator) ? Object.assign(evaluate, { write: evaluator.write }) : evaluate;
}

/** Writes the value with all its digits; undefined when the value says all there is. */
export function exactWriterOf(evaluator: Evaluator): Write | undefined {
  return isExact(evaluator) ? evaluator.write : undefined;
}

/** Writes what the evaluator gives, for a row's text. `site`: see `rowText`. */
export function writerOf(evaluator: Evaluator, site: number): Write {
  if (isExact(evaluator)) return evaluator.write;
  return (frame) => {
    const value = evaluator(frame);
    return value === undefined ? undefined : exactText(value, rowText(value, site, frame), evaluator, frame);
  };
}

function exactText(value: Json, text: string, evaluator: Evaluator, frame: Frame): string {
  if (frame.itemText === undefined || !mayBeRounded(value, text)) return text;
  return stringifyJson(withItemDigits(value, evaluator, frame));
}

/** `call` is `ToString(operand)`. */
export function textCallOf(call: Evaluator, operand: Evaluator): Evaluator {
  if (!isPath(operand)) return call;
  return (frame) => {
    const text = call(frame);
    return typeof text === 'string' ? exactText(operand(frame) ?? null, text, operand, frame) : text;
  };
}

/** `evaluate` makes an array of the elements. */
export function arrayOf(evaluate: Evaluator, elements: readonly Evaluator[], binder: Binder): Evaluator {
  if (!elements.some(isExact)) {
    // An undefined element is left out, and shifts those after it.
    const isAligned = (array: Json) => Array.isArray(array) && array.length === elements.length;
    return asConstructor(evaluate, (index, array) =>
      isAligned(array) ? elements[Number(index)] : undefined,
    );
  }
  const site = binder.newSite();
  const writers = elements.map((element) => writerOf(element, site));
  const write: Write = (frame) => {
    let text = '';
    for (const write of writers) {
      const element = write(frame);
      if (element === undefined) continue;
      text += text === '' ? element : `,${element}`;
      checkRowLength(text.length);
    }
    return `[${text}]`;
  };
  return Object.assign(evaluate, { write });
}

/** `evaluate` makes an object of the members. */
export function objectOf(
  evaluate: Evaluator,
  members: readonly { readonly name: string; readonly evaluate: Evaluator }[],
  binder: Binder,
): Evaluator {
  if (!members.some((member) => isExact(member.evaluate))) {
    let byName: Map<unknown, Evaluator> | undefined;
    return asConstructor(evaluate, (name) => {
      byName ??= new Map(members.map((member) => [member.name, member.evaluate]));
      return byName.get(name);
    });
  }
  const site = binder.newSite();
  const writers = members.map(({ name, evaluate }) => ({ name, write: writerOf(evaluate, site) }));
  const write: Write = (frame) => {
    // An object knows which of several members with one name counts, and where it stands.
    const texts = emptyObject();
    for (const { name, write } of writers) {
      const member = write(frame);
      if (member !== undefined) texts[name] = member;
    }
    let text = '';
    for (const [name, member] of Object.entries(texts)) {
      text += `${text === '' ? '' : ','}${JSON.stringify(name)}:${member}`;
      checkRowLength(text.length);
    }
    return `{${text}}`;
  };
  return Object.assign(evaluate, { write });
}

function always(whole: bigint | undefined): Whole {
  return () => whole;
}

/** Undefined for what has more than 64 bits. */
function limited(digits: bigint): bigint | undefined {
  return BigInt.asIntN(64, digits) === digits ? digits : undefined;
}

function wholeOf(operand: Evaluator): Whole {
  if (isKnownWhole(operand)) return operand.whole;
  return (frame) => {
    const value = operand(frame);
    const exact = isLongInteger(value) ? withItemDigits(value, operand, frame) : value;
    const digits = exact === value ? undefined : integerOf(exact);
    return (digits && limited(digits)) ?? toInteger(value);
  };
}

/** `call` is a call of a function of one or two integers; it hears what is known of its operands. */
export function integerCallOf(
  call: Evaluator,
  operation: IntegerOperation,
  operands: readonly Evaluator[],
): Evaluator {
  const [first = always(undefined), second = always(0n)] = operands.map(wholeOf);
  const whole: Whole = (frame) => reckon(operation, first(frame), second(frame));
  const evaluate: Evaluator = operands.some(isKnownWhole) ? (frame) => toNumber(whole(frame)) : call;
  // Without an integer it has no value: to look again would double the work with each call around it.
  return Object.assign(evaluate, { whole, write: (frame: Frame) => whole(frame)?.toString() });
}
