/** Parses and writes large JSON texts in steps, by giving pieces of them to the native functions. */
import type { Json, JsonObject } from '../json.ts';
import {
  behindSpace,
  endOfString,
  endOfValueBefore,
  knownEnds,
  SKIMMED_BYTES_MIN,
  valueIn,
} from '../json-text.ts';
import type { Steps } from '../work-budget.ts';
import { memberSteps } from './value-steps.ts';

/** From this size on, parsing or writing an item at once may take over ten milliseconds. */
export const LARGE_TEXT_BYTES = 512 << 10;
const STEP_BYTES = 16 << 10;
const COMMA = 0x2c;
const OPENING_BRACE = 0x7b;

interface ParseOptions {
  /** In place of `JSON.parse`. */
  readonly parse?: (text: string) => Json;
  /** Other members of the outermost object may be left out. */
  readonly wanted?: ReadonlySet<string> | undefined;
}

/** As `JSON.parse`, for the text of a valid object. */
export function* parseSteps(
  text: Buffer,
  { parse = JSON.parse, wanted }: ParseOptions = {},
): Steps<JsonObject> {
  if (text.length <= STEP_BYTES) return parse(text.toString()) as JsonObject;
  return (yield* containerSteps(text, behindSpace(text, 0), parse, { wanted })).value as JsonObject;
}

/** Passes over the text of a valid object, so that `endOfValue` is quick for its large values. */
export function* skimAhead(text: Buffer): Steps<void> {
  if (text.length < SKIMMED_BYTES_MIN || knownEnds.has(text)) return;
  const ends = new Map<number, number>();
  yield* containerSteps(text, behindSpace(text, 0), undefined, { ends });
  knownEnds.set(text, ends);
}

/** Without `parse`, it only finds the end. */
function* containerSteps(
  text: Buffer,
  from: number,
  parse: ParseOptions['parse'],
  { wanted, ends }: Pick<ParseOptions, 'wanted'> & { readonly ends?: Map<number, number> | undefined },
): Steps<{ readonly value: Json; readonly to: number }> {
  const isObject = text[from] === OPENING_BRACE;
  const value: JsonObject | Json[] = isObject ? {} : [];
  const add = (name: string, member: Json): void => {
    if (Array.isArray(value)) value.push(member);
    else if (name !== '__proto__') value[name] = member;
    else
      Object.defineProperty(value, name, {
        value: member,
        enumerable: true,
        writable: true,
        configurable: true,
      });
  };
  let runFrom = from + 1;
  const addRun = (to: number): void => {
    if (parse === undefined || to <= runFrom) return;
    const run = text.toString('utf8', runFrom, to);
    if (isObject)
      for (const [name, member] of Object.entries(parse(`{${run}}`) as JsonObject)) add(name, member);
    else for (const member of parse(`[${run}]`) as Json[]) add('', member);
  };
  let separator = behindSpace(text, from + 1);
  // In ASCII, each closing bracket is two after its opening one.
  if (text[separator] === (text[from] as number) + 2) return { value, to: separator + 1 };
  separator = from;
  do {
    const at = behindSpace(text, separator + 1);
    const nameTo = isObject ? endOfString(text, at) : at;
    const valueFrom = isObject ? behindSpace(text, behindSpace(text, nameTo) + 1) : at;
    let to = endOfValueBefore(text, valueFrom, valueFrom + STEP_BYTES);
    if (to < 0 || to - runFrom > STEP_BYTES) {
      addRun(separator);
      runFrom = at;
      yield;
    }
    if (to < 0) {
      const name = isObject ? (valueIn(text, at, nameTo) as string) : '';
      const isWanted = wanted?.has(name) !== false;
      const inner = yield* containerSteps(text, valueFrom, isWanted ? parse : undefined, { ends });
      ends?.set(valueFrom, inner.to);
      if (isWanted) add(name, inner.value);
      to = inner.to;
      runFrom = behindSpace(text, to) + 1;
    }
    separator = behindSpace(text, to);
  } while (text[separator] === COMMA);
  addRun(separator);
  return { value, to: separator + 1 };
}

/** The bytes of `stringify(value)`. No member may be undefined. */
export function* stringifySteps(
  value: JsonObject | Json[],
  stringify: (value: Json) => string = JSON.stringify,
): Steps<Buffer> {
  const pieces: Buffer[] = [];
  function* write(container: JsonObject | Json[]): Steps<void> {
    const isArray = Array.isArray(container);
    let [text, separator] = [isArray ? '[' : '{', ''];
    const elements: Json[] = [];
    const append = (member: string): void => {
      text += separator + member;
      separator = ',';
    };
    const flush = (): void => {
      if (elements.length > 0) append(stringify(elements.splice(0)).slice(1, -1));
      if (text !== '') pieces.push(Buffer.from(text));
      text = '';
    };
    const visit = (member: Json, name: string) =>
      isArray ? elements.push(member) : append(`${JSON.stringify(name)}:${stringify(member)}`);
    const enter = (member: Json, name: string): Steps<void> => {
      flush();
      append(isArray ? '' : `${JSON.stringify(name)}:`);
      flush();
      return write(member as JsonObject | Json[]);
    };
    for (const _ of memberSteps<Json>(container, visit, enter)) {
      flush();
      yield;
    }
    flush();
    pieces.push(Buffer.from(isArray ? ']' : '}'));
  }
  yield* write(value);
  yield;
  return Buffer.concat(pieces);
}
