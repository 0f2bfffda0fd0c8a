import { expect, test } from 'vitest';
import { doc, toExtendedJson } from '../bson/index.ts';
import { explainMismatch } from './index.ts';

const explain = (validator, document) =>
  toExtendedJson(explainMismatch(doc(validator), doc(document), { nowMs: 0, random: () => 0 }));
const wrongType = {
  operatorName: 'bsonType',
  specifiedAs: { bsonType: 'string' },
  reason: 'type did not match',
};

// The expected values are answers of MongoDB 7.0.
test('a schema is reported by keyword, in the order of MongoDB', () => {
  const $jsonSchema = {
    required: ['z', 'b', 'list'],
    additionalProperties: false,
    title: 'T',
    properties: {
      n: { minimum: 7, exclusiveMinimum: true, description: 'd' },
      list: { items: { bsonType: 'string' }, uniqueItems: true },
    },
  };
  const list = ['a', 1, 1];
  const tooSmall = { specifiedAs: { minimum: 7, exclusiveMinimum: true }, reason: 'comparison failed' };
  const ofList = [
    {
      operatorName: 'uniqueItems',
      specifiedAs: { uniqueItems: true },
      reason: 'found a duplicate item',
      consideredValue: list,
      duplicatedValue: 1,
    },
    {
      operatorName: 'items',
      reason: 'At least one item did not match the sub-schema',
      itemIndex: 1,
      details: [{ ...wrongType, consideredValue: 1, consideredType: 'int' }],
    },
  ];
  expect(explain({ $jsonSchema }, { n: 7, list, extra: 1 })).toEqual({
    operatorName: '$jsonSchema',
    title: 'T',
    schemaRulesNotSatisfied: [
      {
        operatorName: 'properties',
        propertiesNotSatisfied: [
          {
            propertyName: 'n',
            description: 'd',
            details: [{ operatorName: 'minimum', ...tooSmall, consideredValue: 7 }],
          },
          { propertyName: 'list', details: ofList },
        ],
      },
      {
        operatorName: 'additionalProperties',
        specifiedAs: { additionalProperties: false },
        additionalProperties: ['extra'],
      },
      {
        operatorName: 'required',
        specifiedAs: { required: ['z', 'b', 'list'] },
        missingProperties: ['b', 'z'],
      },
    ],
  });
});

test.each([
  [{ a: 1 }, {}, { operatorName: '$eq', reason: 'field was missing' }],
  [
    { a: { $in: [1] } },
    { a: [2, 3] },
    { operatorName: '$in', reason: 'no matching value found in array', consideredValues: [2, 3] },
  ],
  [{ a: { $exists: false } }, { a: 1 }, { operatorName: '$exists', reason: 'path does exist' }],
  [
    { a: { $size: 2 } },
    { a: 1 },
    {
      operatorName: '$size',
      reason: 'type did not match',
      consideredType: 'int',
      expectedType: 'array',
      consideredValue: 1,
    },
  ],
  [
    { $expr: { $gt: ['$a', 1] } },
    { a: 0 },
    { operatorName: '$expr', reason: 'expression did not match', expressionResult: false },
  ],
])('reports %j for %j', (validator, document, details) => {
  expect(explain(validator, document)).toEqual({ ...details, specifiedAs: validator });
});

test('below a negation, the clauses that matched are reported', () => {
  const matched = {
    operatorName: '$gt',
    specifiedAs: { a: { $gt: 1 } },
    reason: 'comparison succeeded',
    consideredValue: 2,
  };
  expect(
    explain({ b: null, a: { $not: { $gt: 1 } }, $nor: [{ c: 1 }, { a: { $gt: 1 } }] }, { a: 2 }),
  ).toEqual({
    operatorName: '$and',
    clausesNotSatisfied: [
      { index: 1, details: { operatorName: '$not', details: matched } },
      { index: 2, details: { operatorName: '$nor', clausesSatisfied: [{ index: 1, details: matched }] } },
    ],
  });
});
