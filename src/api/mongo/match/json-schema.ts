/** `$jsonSchema`: draft 4 of JSON Schema with `bsonType`, and without references and formats. */
import {
  Binary,
  compareValues,
  type Doc,
  doc,
  fail,
  heapSize,
  isDoc,
  isNumeric,
  isTruthy,
  keyOf,
  type MaybeValue,
  Regex,
  toNumber,
  typeNamed,
  type Value,
} from '../bson/index.ts';
import {
  allPass,
  compileRegexTest,
  computedOnce,
  entryOf,
  gathered,
  needArray,
  needBoolean,
  needDoc,
  needInteger,
  needNumber,
  needString,
  remainder,
  somePass,
  toDecimal,
} from '../expression/index.ts';
import type { ValueTest } from './path-walk.ts';
import { memberOf, typeTest } from './value-tests.ts';

/** Undefined for a keyword that tests nothing by itself. */
type Keyword = (operand: Value, name: string, schema: Doc) => ValueTest | undefined;

const JSON_TYPES: Readonly<Record<string, string>> = {
  object: 'object',
  array: 'array',
  number: 'number',
  boolean: 'bool',
  string: 'string',
  null: 'null',
};

const ALGORITHMS = ['AEAD_AES_256_CBC_HMAC_SHA_512-Deterministic', 'AEAD_AES_256_CBC_HMAC_SHA_512-Random'];

/** Compiles a schema into a test. */
export function compileSchema(spec: MaybeValue): ValueTest {
  const schema = needDoc(spec, '$jsonSchema', 14);
  if (schema.has('type') && schema.has('bsonType'))
    fail('FailedToParse', "Cannot specify both $jsonSchema keywords 'type' and 'bsonType'");
  const tests = [...schema].flatMap(([name, operand]) => {
    const keyword =
      entryOf(KEYWORDS, name) ?? fail('FailedToParse', `Unknown or unsupported $jsonSchema keyword: ${name}`);
    return keyword(operand, `$jsonSchema keyword '${name}'`, schema) ?? [];
  });
  return (value) => allPass(tests, (test) => test(value));
}

/** Whether a value passes one keyword of a valid schema. */
export function passesKeyword(schema: Doc, name: string, value: Value): boolean {
  return entryOf(KEYWORDS, name)?.(schema.get(name) as Value, name, schema)?.(value) ?? true;
}

/** In a schema, documents are equal whatever the order of their fields. */
export function withSortedFields(value: Value): Value {
  if (Array.isArray(value)) return value.map(withSortedFields);
  if (!isDoc(value)) return value;
  return new Map([...value.keys()].sort().map((name) => [name, withSortedFields(value.get(name) as Value)]));
}

const isUnique = (values: Value[]): boolean =>
  new Set(values.map((value) => keyOf(withSortedFields(value)))).size === values.length;
const ofDocs =
  (test: (value: Doc) => boolean): ValueTest =>
  (value) =>
    !isDoc(value) || test(value);
const ofArrays =
  (test: (value: Value[]) => boolean): ValueTest =>
  (value) =>
    !Array.isArray(value) || test(value);
const schemaOrFlag = (operand: Value): ValueTest =>
  typeof operand === 'boolean' ? () => operand : compileSchema(operand);

function distinctList(operand: Value, name: string): Value[] {
  const values = needArray(operand, name, 14);
  return values.length > 0 && isUnique(values)
    ? values
    : fail('FailedToParse', `${name} must not be empty or hold duplicates`);
}

const namesIn = (operand: Value, name: string): string[] =>
  distinctList(operand, name).map((value) => needString(value, name, 14));

function required(operand: Value, name: string): ValueTest {
  const names = namesIn(operand, name);
  return ofDocs((value) => allPass(names, (field) => value.has(field)));
}

function sizeBounds(
  noun: string,
  sizeOf: (value: MaybeValue) => number | undefined,
): Record<string, Keyword> {
  const bound =
    (sign: number): Keyword =>
    (operand, name) => {
      const limit = needInteger(operand, name, 9, 0, Infinity);
      return (value) => sign * ((sizeOf(value) ?? limit) - limit) >= 0;
    };
  return { [`min${noun}`]: bound(1), [`max${noun}`]: bound(-1) };
}

function numberBound(keyword: string, flag: string, sign: number): Record<string, Keyword> {
  return {
    [keyword]: (operand, name, schema) => {
      const limit = needNumber(operand, name, 14);
      const least = schema.get(flag) === true ? 1 : 0;
      return (value) =>
        !isNumeric(value) || (!Number.isNaN(toNumber(value)) && sign * compareValues(value, limit) >= least);
    },
    [flag]: (operand, name, schema) => {
      needBoolean(operand, name, 14);
      return schema.has(keyword) ? undefined : fail('FailedToParse', `${name} requires '${keyword}'`);
    },
  };
}

const combining =
  (accepts: (passed: number, all: number) => boolean): Keyword =>
  (operand, name) => {
    const tests = needArray(operand, name, 14).map(compileSchema);
    if (tests.length === 0) fail('BadValue', `${name} must be a nonempty array`);
    return (value) => accepts(gathered(tests, (test) => (test(value) ? [test] : [])).length, tests.length);
  };

const byField =
  (compile: (field: string, spec: Value, name: string) => (value: Doc) => boolean): Keyword =>
  (operand, name) => {
    const tests = [...needDoc(operand, name, 14)].map(([field, spec]) => compile(field, spec, name));
    return ofDocs((value) => allPass(tests, (test) => test(value)));
  };

const remark: Keyword = (operand, name) => void needString(operand, name, 14);

/** Checks the options that tell a driver how to encrypt a field. Only `bsonType` concerns the server. */
function encryptionOptions(operand: Value, name: string, known: readonly string[]): Doc {
  const options = needDoc(operand, name, 14);
  const unknown = [...options.keys()].find((option) => !known.includes(option));
  if (unknown !== undefined) fail(40415, `${name} has the unknown field '${unknown}'`);
  const algorithm = needString(options.get('algorithm') ?? ALGORITHMS[0], name, 14);
  return ALGORITHMS.includes(algorithm) ? options : fail('BadValue', `${name} has an unknown algorithm`);
}

export const isEncrypted = (value: MaybeValue): value is Binary =>
  value instanceof Binary && value.subtype === 6;

const encrypt: Keyword = (operand, name, schema) => {
  const other = ['type', 'bsonType', 'encryptMetadata'].find((keyword) => schema.has(keyword));
  if (other !== undefined) fail('FailedToParse', `${name} cannot be used in conjunction with '${other}'`);
  const given = encryptionOptions(operand, name, ['algorithm', 'keyId', 'bsonType']).get('bsonType');
  if (given === undefined) return isEncrypted;
  const types = namesIn([given].flat(), name).map(
    (type) => typeNamed(type) ?? fail('BadValue', `Unknown type name alias: ${type}`),
  );
  // A ciphertext starts with its algorithm, the 16 bytes of its key's id, and the type of its plaintext.
  return (value) =>
    isEncrypted(value) &&
    (value.bytes[0] === 1 || value.bytes[0] === 2) &&
    types.some((type) => type === typeNamed(value.bytes[17] ?? 0));
};

const KEYWORDS: Readonly<Record<string, Keyword>> = {
  title: remark,
  description: remark,
  required,
  encrypt,
  encryptMetadata: (operand, name) =>
    encryptionOptions(operand, name, ['algorithm', 'keyId']).size > 0
      ? undefined
      : fail('FailedToParse', `${name} cannot be an empty object`),
  bsonType: (operand, name) => typeTest(namesIn([operand].flat(), name)),
  type: (operand, name) =>
    typeTest(
      namesIn([operand].flat(), name).map(
        (type) =>
          entryOf(JSON_TYPES, type) ?? fail('BadValue', `$jsonSchema type '${type}' is not supported`),
      ),
    ),
  enum: (operand, name) => {
    const isMember = memberOf(distinctList(operand, name).map(withSortedFields));
    return (value) => computedOnce(heapSize(value), () => isMember(withSortedFields(value as Value)));
  },
  allOf: combining((passed, all) => passed === all),
  anyOf: combining((passed) => passed > 0),
  oneOf: combining((passed) => passed === 1),
  not: (operand, name, schema) => combining((passed) => passed === 0)([operand], name, schema),
  ...numberBound('minimum', 'exclusiveMinimum', 1),
  ...numberBound('maximum', 'exclusiveMaximum', -1),
  ...sizeBounds('Length', (value) => (typeof value === 'string' ? [...value].length : undefined)),
  ...sizeBounds('Items', (value) => (Array.isArray(value) ? value.length : undefined)),
  ...sizeBounds('Properties', (value) => (isDoc(value) ? value.size : undefined)),
  multipleOf: (operand, name) => {
    const divisor = toDecimal(needNumber(operand, name, 14));
    if (compareValues(divisor, 0) <= 0) fail('FailedToParse', `${name} must have a positive value`);
    return (value) => !isNumeric(value) || !isTruthy(remainder(value, divisor));
  },
  pattern: (operand, name) => {
    const search = compileRegexTest(new Regex(needString(operand, name, 14)));
    return (value) => typeof value !== 'string' || search(value);
  },
  properties: byField((field, spec) => {
    const test = compileSchema(spec);
    return (value) => !value.has(field) || test(value.get(field));
  }),
  patternProperties: byField((pattern, spec) => {
    const [applies, test] = [compileRegexTest(new Regex(pattern)), compileSchema(spec)];
    return (value) => allPass([...value], ([field, member]) => !applies(field) || test(member));
  }),
  dependencies: byField((field, spec, name) => {
    const test = isDoc(spec) ? compileSchema(spec) : required(spec, name);
    return (value) => !value.has(field) || test(value);
  }),
  additionalProperties: (operand, name, schema) => {
    const test = schemaOrFlag(operand);
    const declared = needDoc(schema.get('properties') ?? doc(), name, 14);
    const patterns = [...needDoc(schema.get('patternProperties') ?? doc(), name, 14).keys()].map((pattern) =>
      compileRegexTest(new Regex(pattern)),
    );
    return ofDocs((value) =>
      allPass(
        [...value],
        ([field, member]) =>
          declared.has(field) || somePass(patterns, (applies) => applies(field)) || test(member),
      ),
    );
  },
  items: (operand) => {
    const tests = [operand].flat().map(compileSchema);
    return ofArrays((value) =>
      allPass(value, (element, at) => tests[Array.isArray(operand) ? at : 0]?.(element) ?? true),
    );
  },
  additionalItems: (operand, _, schema) => {
    const [test, items] = [schemaOrFlag(operand), schema.get('items')];
    return Array.isArray(items) ? ofArrays((value) => allPass(value.slice(items.length), test)) : undefined;
  },
  uniqueItems: (operand, name) =>
    needBoolean(operand, name, 14)
      ? ofArrays((value) => computedOnce(heapSize(value), () => isUnique(value)))
      : undefined,
};
