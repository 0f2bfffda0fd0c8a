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

/**
 * Defines a conversion from the JSON text of one type; any other text gives undefined. Ignores outer spaces.
 */
function fromText(name: string, about: string, parse: (text: string) => Value): BuiltInFunction {
  return pure(`${name}(text)`, about, (text) => (typeof text === 'string' ? parse(text) : undefined));
}

/** Defines a conversion from the JSON text of an array or object, which is parsed in steps. */
function ofNested(name: string, about: string, isWanted: (value: Value) => boolean): BuiltInFunction {
  return stepwise(`${name}(text)`, about, {
    effort: lengthOf,
    *steps(text) {
      if (typeof text !== 'string') return undefined;
      try {
        const value = yield* parseSteps(text);
        let isInRange = true;
        const look = (part: Json) => {
          // `1e400` parses as Infinity, which is not a value: it would be serialized as null.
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

// Check the first character, to avoid parsing a huge array only to find that it has the wrong type.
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

/** As in Azure, a number beyond 64 bits has an exponent, and an exponent has at least two digits. */
function numberText(value: number): string {
  const text = Math.abs(value) > 2 ** 64 ? value.toExponential() : String(value);
  return text.replace(/e-(\d)$/, 'e-0$1');
}

function* textSteps(value: Value): Steps<Value> {
  if (typeof value === 'number') return numberText(value);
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
