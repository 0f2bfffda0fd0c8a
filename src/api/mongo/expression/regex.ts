import type { Steps } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type CompiledPattern, compilePattern } from '../../../regex/index.ts';
import {
  type Doc,
  doc,
  fail,
  heapSize,
  isNullish,
  MongoError,
  Regex,
  show,
  type Value,
} from '../bson/index.ts';
import { passesInSteps } from './evaluator.ts';
import { checkValueSize, type Named, named, needString, type Operator, type Operators } from './operator.ts';

/** Runs `search`, and converts the engine's error for a pattern that is too costly into a `MongoError`. */
function bounded<T>(search: () => T): T {
  try {
    return search();
  } catch (error) {
    throw error instanceof DatabaseError ? new MongoError(51156, error.message) : error;
  }
}

type RegexText = Pick<Regex, 'pattern' | 'flags'>;

/** Removes the `u` flag and a leading `(*UTF)`: the matcher always works in Unicode. */
export function portableRegex({ pattern, flags }: RegexText): RegexText {
  return { pattern: pattern.replace(/^\(\*UTF8?\)/, ''), flags: flags.replaceAll('u', '') };
}

function prepare({ pattern, flags }: Regex, isTest: boolean, code: number): CompiledPattern {
  if (pattern.includes('\0')) fail('BadValue', 'Regular expression cannot contain an embedded null byte');
  if (/[^imsxu]/.test(flags)) fail(51108, `invalid flag in regex options: ${flags}`);
  const portable = portableRegex({ pattern, flags });
  return (
    bounded(() => compilePattern(portable.pattern, portable.flags, isTest)) ??
    fail(code, `Regular expression is invalid: ${show(pattern)}`)
  );
}

const CHARACTER_WORK = 4;

/** Compiles a test whose running time is bounded. */
export function compileRegexTest(regex: Regex): (text: string) => boolean {
  const pattern = prepare(regex, true, 51091);
  return (text) => bounded(() => passesInSteps(CHARACTER_WORK * text.length, () => pattern.test(text)));
}

function regexOf({ regex, options }: Named, name: string): Regex | undefined {
  const flags = isNullish(options) ? undefined : needString(options, name, 51106);
  if (isNullish(regex)) return undefined;
  if (!(regex instanceof Regex)) return new Regex(needString(regex, name, 51105), flags);
  if (flags !== undefined && regex.flags) fail(51107, `${name} found options in both 'regex' and 'options'`);
  return new Regex(regex.pattern, flags ?? regex.flags);
}

function searching(
  withoutInput: Value,
  search: (pattern: CompiledPattern, text: string) => Steps<Value>,
): Operator {
  return (spec, scope, name) => {
    let last: { regex: Regex; pattern: CompiledPattern } | undefined;
    return named('input regex options?', (values) => {
      const regex = regexOf(values, name);
      if (regex && (last?.regex.pattern !== regex.pattern || last.regex.flags !== regex.flags))
        last = { regex, pattern: prepare(regex, name === '$regexMatch', 51111) };
      if (isNullish(values.input)) return withoutInput;
      const text = needString(values.input, name, 51104);
      const pattern = regex && last?.pattern;
      return pattern ? bounded(() => scope.evaluation.finish(search(pattern, text))) : withoutInput;
    })(spec, scope, name);
  };
}

const MATCHES_PER_STEP = 64;

function* findMatches(pattern: CompiledPattern, text: string, most: number): Steps<Doc[]> {
  const found: Doc[] = [];
  let [idx, counted, bytes] = [0, 0, 0];
  for (const next of pattern.matches(text)) {
    if (next === undefined || (found.length + 1) % MATCHES_PER_STEP === 0) yield;
    if (next === undefined) continue;
    const { start, groups } = next;
    if (start === text.length && found.length > 0) break;
    idx += [...text.slice(counted, start)].length;
    counted = start;
    const match = doc({ match: groups[0], idx, captures: groups.slice(1) });
    bytes = checkValueSize(bytes + heapSize(match));
    if (found.push(match) === most) break;
  }
  return found;
}

export const REGEX_OPERATORS: Operators = {
  $regexMatch: searching(false, function* (pattern, text) {
    const search = pattern.test(text);
    return typeof search === 'boolean' ? search : yield* search;
  }),
  $regexFind: searching(null, function* (pattern, text) {
    return (yield* findMatches(pattern, text, 1))[0] ?? null;
  }),
  $regexFindAll: searching([], (pattern, text) => findMatches(pattern, text, Infinity)),
};
