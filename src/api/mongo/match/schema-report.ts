/** Why a value fails a `$jsonSchema`, in the form and order of MongoDB's `errInfo`. */
import {
  type Doc,
  doc,
  isDoc,
  keyOf,
  type Literal,
  type MaybeValue,
  Regex,
  typeName,
  type Value,
} from '../bson/index.ts';
import { compileRegexTest } from '../expression/index.ts';
import { compileSchema, isEncrypted, passesKeyword, withSortedFields } from './json-schema.ts';

type Details = Record<string, Literal>;

/** A keyword that a value has failed. */
interface Failure {
  readonly operand: Value;
  readonly value: Value;
  readonly schema: Doc;
  readonly specifiedAs: Doc;
}

type Reporter = (failure: Failure) => Details;

const remarksOf = (schema: MaybeValue): Details =>
  isDoc(schema) ? { title: schema.get('title'), description: schema.get('description') } : {};

/** The first of some members that fails a schema. */
function firstFailing<Key>(members: Iterable<[Key, Value]>, schema: Value): [Key, Value] | undefined {
  const test = compileSchema(schema);
  return [...members].find(([, member]) => !test(member));
}

const plain =
  (reason: string, more?: (failure: Failure) => Details): Reporter =>
  (failure) => ({
    specifiedAs: failure.specifiedAs,
    reason,
    consideredValue: failure.value,
    ...more?.(failure),
  });

const bound =
  (flag: string): Reporter =>
  (failure) => {
    const specifiedAs = new Map(failure.specifiedAs);
    if (failure.schema.get(flag) === true) specifiedAs.set(flag, true);
    return plain('comparison failed')({ ...failure, specifiedAs });
  };

const stringLength = plain('specified string length was not satisfied');
const arrayLength = plain('array did not match specified length', ({ value }) => ({
  numberOfItems: (value as Value[]).length,
}));
const ofType = plain('type did not match', ({ value }) => ({ consideredType: typeName(value) }));
const propertyCount: Reporter = ({ specifiedAs, value }) => ({
  specifiedAs,
  reason: 'specified number of properties was not satisfied',
  numberOfProperties: (value as Doc).size,
});

const branches: Reporter = ({ operand, value }) => ({
  schemasNotSatisfied: (operand as Doc[]).flatMap((schema, index) => {
    const details = unsatisfiedRules(schema, value);
    return details.length === 0 ? [] : [{ index, ...remarksOf(schema), details }];
  }),
});

function failingItem(schema: Value, items: Value[], from: number, reason: string): Details {
  const [at = 0, item = null] = firstFailing(items.slice(from).entries(), schema) ?? [];
  return { ...remarksOf(schema), reason, itemIndex: from + at, details: unsatisfiedRules(schema, item) };
}

const missingIn = (value: Value, names: Value): string[] =>
  (names as string[]).filter((name) => !(value as Doc).has(name));

const additionalProperties: Reporter = ({ operand, value, schema, specifiedAs }) => {
  const alone = new Map(schema).set('additionalProperties', false);
  const extra = [...(value as Doc)].filter(
    (field) => !passesKeyword(alone, 'additionalProperties', new Map([field])),
  );
  if (operand === false) return { specifiedAs, additionalProperties: extra.map(([name]) => name) };
  const [failingProperty, member = null] = firstFailing(extra, operand) ?? [];
  const reason = 'at least one additional property did not match the subschema';
  return { ...remarksOf(operand), reason, failingProperty, details: unsatisfiedRules(operand, member) };
};

const patternProperties: Reporter = ({ operand, value }) => ({
  details: [...(operand as Doc)].flatMap(([regexMatched, schema]) => {
    const applies = compileRegexTest(new Regex(regexMatched));
    const [propertyName, member] =
      firstFailing(
        [...(value as Doc)].filter(([name]) => applies(name)),
        schema,
      ) ?? [];
    if (member === undefined) return [];
    return [{ propertyName, ...remarksOf(schema), regexMatched, details: unsatisfiedRules(schema, member) }];
  }),
});

const dependencies: Reporter = ({ operand, value }) => ({
  failingDependencies: [...(operand as Doc)].flatMap(([conditionalProperty, needed]) => {
    if (!(value as Doc).has(conditionalProperty)) return [];
    const found = isDoc(needed) ? unsatisfiedRules(needed, value) : missingIn(value, needed);
    return found.length === 0
      ? []
      : [{ conditionalProperty, [isDoc(needed) ? 'details' : 'missingProperties']: found }];
  }),
});

/** In the order of the report. */
const REPORTERS: Readonly<Record<string, Reporter>> = {
  pattern: plain('regular expression did not match'),
  maxLength: stringLength,
  minLength: stringLength,
  multipleOf: plain('considered value is not a multiple of the specified value'),
  maximum: bound('exclusiveMaximum'),
  minimum: bound('exclusiveMinimum'),
  minItems: arrayLength,
  maxItems: arrayLength,
  uniqueItems: plain('found a duplicate item', ({ value }) => {
    const seen = new Set<string>();
    return {
      duplicatedValue: (value as Value[]).find(
        (item) => seen.size === seen.add(keyOf(withSortedFields(item))).size,
      ),
    };
  }),
  items: ({ operand, value }) => {
    const items = value as Value[];
    if (!Array.isArray(operand))
      return failingItem(operand, items, 0, 'At least one item did not match the sub-schema');
    return {
      details: operand.slice(0, items.length).flatMap((schema, itemIndex) => {
        const details = unsatisfiedRules(schema, items[itemIndex] as Value);
        return details.length === 0 ? [] : [{ itemIndex, details }];
      }),
    };
  },
  additionalItems: ({ operand, value, schema, specifiedAs }) => {
    const [items, from] = [value as Value[], (schema.get('items') as Value[]).length];
    return operand === false
      ? { specifiedAs, reason: 'found additional items', additionalItems: items.slice(from) }
      : failingItem(operand, items, from, 'At least one additional item did not match the sub-schema');
  },
  properties: ({ operand, value }) => ({
    propertiesNotSatisfied: [...(operand as Doc)].flatMap(([propertyName, schema]) => {
      const member = (value as Doc).get(propertyName);
      const details = member === undefined ? [] : unsatisfiedRules(schema, member);
      return details.length === 0 ? [] : [{ propertyName, ...remarksOf(schema), details }];
    }),
  }),
  additionalProperties,
  patternProperties,
  required: ({ operand, value, specifiedAs }) => ({
    specifiedAs,
    missingProperties: missingIn(value, operand).sort(),
  }),
  minProperties: propertyCount,
  maxProperties: propertyCount,
  dependencies,
  allOf: branches,
  anyOf: branches,
  oneOf: (failure) => {
    const passed = (failure.operand as Doc[]).flatMap((schema, index) =>
      compileSchema(schema)(failure.value) ? [index] : [],
    );
    return passed.length === 0
      ? branches(failure)
      : { reason: 'more than one subschema matched', matchingSchemaIndexes: passed };
  },
  not: () => ({ reason: 'child expression matched' }),
  enum: plain('value was not found in enum'),
  type: ofType,
  bsonType: ofType,
  encrypt: ({ value }) => ({
    reason: isEncrypted(value) ? 'encrypted value has wrong type' : 'value was not encrypted',
  }),
};

function unsatisfiedRules(spec: Value, value: Value): Doc[] {
  const schema = spec as Doc;
  return Object.entries(REPORTERS).flatMap(([operatorName, report]) => {
    const operand = schema.get(operatorName);
    if (operand === undefined || passesKeyword(schema, operatorName, value)) return [];
    const specifiedAs = new Map([[operatorName, operand]]);
    return [doc({ operatorName, ...report({ operand, value, schema, specifiedAs }) })];
  });
}

/** For a document that fails the schema. */
export function explainSchema(schema: Value, document: Doc): Doc {
  return doc({
    operatorName: '$jsonSchema',
    ...remarksOf(schema),
    schemaRulesNotSatisfied: unsatisfiedRules(schema, document),
  });
}
