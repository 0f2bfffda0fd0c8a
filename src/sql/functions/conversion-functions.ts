import { isJsonObject, isLong, type Json, parseWithLongs, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { parseSteps } from '../eval/long-json.ts';
import { effortOf, jsonSteps, plainParts } from '../eval/long-values.ts';
import {
  type BuiltInFunction,
  type FunctionFamily,
  finite,
  lengthOf,
  pure,
  stepwise,
} from './built-in-function.ts';

function parseJson(text: string): Value {
  try {
    return parseWithLongs(text);
  } catch {
    return undefined;
  }
}

/** From the text of a value of one type; undefined for any other text. Spaces around it do not matter. */
function fromText(name: string, about: string, parse: (text: string) => Value): BuiltInFunction {
  return pure(`${name}(text)`, about, (text) => (typeof text === 'string' ? parse(text) : undefined));
}

/** An array or object from its text, in pieces. */
function ofNested(name: string, about: string, isWanted: (value: Value) => boolean): BuiltInFunction {
  return stepwise(`${name}(text)`, about, {
    effort: lengthOf,
    *steps(text) {
      if (typeof text !== 'string') return undefined;
      try {
        const value = yield* parseSteps(text);
        let isInRange = true;
        const look = (part: Json) => {
          // `1e400` is read as infinity, which is no value: it would be written as null.
          if (typeof part === 'number' && !Number.isFinite(part)) isInRange = false;
        };
        return isWanted(value) && (yield* plainParts(value, look)) && isInRange ? value : undefined;
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        return undefined;
      }
    },
  });
}

// A text of megabytes that begins like an array is not read as one, only to be none of these.
const LIKE_NUMBER = /^[ \t\n\r]*[-0-9]/;
const LIKE_WORD = /^[ \t\n\r]*[tfn]/;

function toNumber(text: string): Value {
  const value = LIKE_NUMBER.test(text) ? parseJson(text) : undefined;
  return typeof value === 'number' ? finite(value) : isLong(value) ? value : undefined;
}

function toBoolean(text: string): Value {
  const value = LIKE_WORD.test(text) ? parseJson(text) : undefined;
  return typeof value === 'boolean' ? value : undefined;
}

function toNull(text: string): Value {
  return LIKE_WORD.test(text) && parseJson(text) === null ? null : undefined;
}

function* textSteps(value: Value): Steps<Value> {
  return typeof value === 'string' || value === undefined ? value : yield* jsonSteps(value);
}

export const CONVERSION_FUNCTIONS: FunctionFamily = {
  title: 'Conversions',
  functions: [
    ofNested('STRINGTOARRAY', 'the text parsed as a JSON array', Array.isArray),
    fromText('STRINGTOBOOLEAN', 'the text parsed as a boolean', toBoolean),
    fromText('STRINGTONULL', 'the text parsed as `null`', toNull),
    fromText('STRINGTONUMBER', 'the text parsed as a number', toNumber),
    ofNested('STRINGTOOBJECT', 'the text parsed as a JSON object', isJsonObject),
    {
      ...stepwise('TOSTRING(value)', 'a text as it is, any other value as JSON', {
        effort: effortOf,
        steps: textSteps,
      }),
      takesLongs: true,
    },
  ],
};
