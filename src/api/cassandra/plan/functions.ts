/** The built-in scalar functions and casts. */
import type { Json } from '../../../base/index.ts';
import { CqlError, refuse } from '../errors.ts';
import { nowMsOf } from '../request.ts';
import { castNumber, floatOf, isFloating, isText, negate, roundDecimal } from '../types/arithmetic.ts';
import { type CqlType, isCollection, isNumeric, nativeType, partOf, TYPES } from '../types/cql-type.ts';
import { fromJson, parseJson, toJson } from '../types/json.ts';
import type { Numeric } from '../types/numbers.ts';
import { type Entry, formatValue, readValue, serialize } from '../types/values.ts';
import { isFloatVector, SIMILARITIES, type Similarity } from '../types/vector.ts';
import { aggregateOf } from './aggregates.ts';
import { MASK_FUNCTIONS } from './mask-functions.ts';
import { type Builtin, type Overload, unary, withFunctionFailure } from './overload.ts';
import { TIME_FUNCTIONS, timeConversions } from './time-functions.ts';

const { timestamp, date, blob, text, int, float, double } = TYPES;

/** A function of one number, whose result has the argument's type. */
function numeric(apply: (type: CqlType, value: Json) => Json): Builtin {
  return (type) => (type && isNumeric(type) ? [unary(type, type, (value) => apply(type, value))] : []);
}

const throughDouble = (apply: (value: number) => number) =>
  numeric((type, value) => castNumber(double, type, floatOf(double, apply(Number(value)))));

function round(type: CqlType, value: Json): Json {
  if (type.kind === 'decimal') return roundDecimal(value as Numeric);
  // Adding zero turns a negative zero into zero.
  return isFloating(type) ? floatOf(type, Math.round(Number(value)) + 0) : value;
}

function mapPart(kind: 'set' | 'list', side: keyof Entry): Builtin {
  return (type) => {
    if (type?.kind !== 'map') return [];
    const returns: CqlType = { kind, parts: [partOf(type, side === 'key' ? 0 : 1)] };
    return [unary(type, returns, (entries) => (entries as Entry[]).map((entry) => entry[side]))];
  };
}

function overElements(aggregate: string): Builtin {
  return (type) => {
    if (type?.kind !== 'list' && type?.kind !== 'set') return [];
    const { returns, start } = aggregateOf(aggregate, partOf(type, 0));
    const apply = (elements: Json) => {
      const accumulator = start();
      for (const element of elements as Json[]) accumulator.add(element);
      return accumulator.result();
    };
    return [unary(type, returns, apply)];
  };
}

function similarityOf(name: string, similarity: Similarity): Builtin {
  const apply: Overload['apply'] = (vectors) => {
    const [a = [], b = []] = vectors as Json[][];
    if (name === 'cosine' && [a, b].some((vector) => vector.every((element) => Number(element) === 0)))
      refuse("Function similarity_cosine doesn't support all-zero vectors");
    return floatOf(float, similarity(a, b));
  };
  return (type) => (type && isFloatVector(type) ? [{ parameters: [type, type], returns: float, apply }] : []);
}

const BUILTINS: readonly (readonly [string, Builtin])[] = [
  ...TIME_FUNCTIONS.map(([name, overloads]) => [name, () => overloads] as const),
  ...MASK_FUNCTIONS,
  [
    'uuid',
    () => [{ parameters: [], returns: TYPES.uuid, apply: (_, { node }) => node.context.runtime.uuid() }],
  ],
  [
    'to_json',
    (type) => (type ? [{ ...unary(type, text, (value) => toJson(type, value)), takesNull: true }] : []),
  ],
  ['abs', numeric((type, value) => (String(value).startsWith('-') ? negate(type, value) : value))],
  ['exp', throughDouble(Math.exp)],
  ['log', throughDouble(Math.log)],
  ['log10', throughDouble(Math.log10)],
  ['round', numeric(round)],
  ['map_keys', mapPart('set', 'key')],
  ['map_values', mapPart('list', 'value')],
  [
    'collection_count',
    (type) => (type && isCollection(type) ? [unary(type, int, (all) => (all as Json[]).length)] : []),
  ],
  ...['min', 'max', 'sum', 'avg'].map((name) => [`collection_${name}`, overElements(name)] as const),
  ...[...SIMILARITIES].map(([name, each]) => [`similarity_${name}`, similarityOf(name, each)] as const),
];

/** A function name without underscores: Cassandra 5 has `to_date` where earlier versions have `toDate`. */
export const plainName = (name: string): string => name.replaceAll('_', '');

const FUNCTIONS = new Map(BUILTINS.map(([name, builtin]) => [plainName(name), builtin]));

function blobConversion(name: string): Builtin | undefined {
  const plain = plainName(name);
  const parameter = plain.startsWith('blobas') ? blob : nativeType(/^(.*)asblob$/.exec(plain)?.[1] ?? '');
  const returns = plain.startsWith('blobas') ? nativeType(plain.slice('blobas'.length)) : blob;
  if (!parameter || !returns) return undefined;
  const convert = (value: Json) => {
    try {
      return readValue(returns, serialize(parameter, value));
    } catch (error) {
      if (!(error instanceof CqlError)) throw error;
      return refuse(
        `In call to function system.${name}, the value is not a valid binary representation ` +
          `for type ${returns.kind}: ${error.message}`,
      );
    }
  };
  return () => [unary(parameter, returns, convert)];
}

/** Looks up a function by name. `receiver` is the type that the result must have, which `fromJson` needs. */
export function builtinOf(name: string, receiver: CqlType | undefined): Builtin {
  if (plainName(name) !== 'fromjson')
    return blobConversion(name) ?? FUNCTIONS.get(plainName(name)) ?? refuse(`Unknown function '${name}'`);
  const returns =
    receiver ?? refuse('fromJson() cannot be used in the selection clause of a SELECT statement');
  const overload: Overload = {
    parameters: [text],
    returns,
    apply: ([json], request) => fromJson(returns, parseJson(json as string), nowMsOf(request)),
  };
  return () => [withFunctionFailure(name, `execution of 'system.${name}[text]'`, overload)];
}

export function castOf(from: CqlType, to: CqlType): Overload {
  if (from === to) return unary(from, to, (value) => value);
  if (isNumeric(from) && isNumeric(to) && to.kind !== 'counter')
    return unary(from, to, (value) => castNumber(from, to, value));
  if (isText(to) && from.scalar && from !== blob && from !== text)
    return unary(from, to, (value) =>
      from === timestamp ? formatValue(from, value).replace(' ', 'T') : formatValue(from, value),
    );
  const conversions = to === date || to === timestamp ? timeConversions(to) : [];
  return (
    conversions.find(({ parameters }) => parameters[0] === from) ??
    refuse(`${from.kind} cannot be cast to ${to.kind}`)
  );
}
