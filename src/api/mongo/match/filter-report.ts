/** Why a document fails a validator, in the form of MongoDB's `errInfo.details`. */
import {
  bsonSize,
  type Doc,
  doc,
  isDoc,
  isTruthy,
  type Literal,
  MongoError,
  Regex,
  typeName,
  type Value,
} from '../bson/index.ts';
import { type Context, entryOf, splitPath } from '../expression/index.ts';
import { compileFilter } from './filter.ts';
import { storedShapes } from './geometry.ts';
import { alongPath } from './path-walk.ts';
import { explainSchema } from './schema-report.ts';
import { isOperatorDoc } from './value-tests.ts';

/** A larger report omits the document's values, so that it fits in a reply. */
const REPORT_BYTES_MAX = 12 << 20;

/** The reasons of an operator that did not match and of one that did, and the types that it applies to. */
type Wording = readonly [unmatched: string, matched: string, types?: readonly string[]];

const NUMBERS = ['decimal', 'double', 'int', 'long'];
const COMPARISON: Wording = ['comparison failed', 'comparison succeeded'];
const BITS: Wording = [
  'bitwise operator failed to match',
  'bitwise operator matched successfully',
  ['binData', ...NUMBERS],
];
const WITHIN: Wording = [
  'none of the considered geometries were contained within the expression’s geometry',
  'at least one of considered geometries was contained within the expression’s geometry',
];
const WORDINGS: Readonly<Record<string, Wording>> = {
  $ne: ['comparison succeeded', 'comparison failed'],
  $in: ['no matching value found in array', 'matching value found in array'],
  $nin: ['matching value found in array', 'no matching value found in array'],
  $type: ['type did not match', 'type did match'],
  $regex: ['regular expression did not match', 'regular expression did match', ['regex', 'string', 'symbol']],
  $size: ['array length was not equal to given size', 'array length was equal to given size', ['array']],
  $all: ['array did not contain all specified values', 'array did contain all specified values'],
  $elemMatch: [
    'array did not satisfy the child predicate',
    'array did satisfy the child predicate',
    ['array'],
  ],
  $mod: ['$mod did not evaluate to expected remainder', '$mod did evaluate to expected remainder', NUMBERS],
  $bitsAllSet: BITS,
  $bitsAnySet: BITS,
  $bitsAllClear: BITS,
  $bitsAnyClear: BITS,
  $geoWithin: WITHIN,
  $within: WITHIN,
  $geoIntersects: [
    'none of the considered geometries intersected the expression’s geometry',
    'at least one of considered geometries intersected the expression’s geometry',
  ],
};
const OF_WHOLE_ARRAYS = ['$size', '$all', '$elemMatch'];

const single = (name: string, value: Value): Doc => new Map([[name, value]]);

/** Splits a filter into filters of one operator each. */
function clausesOf(filter: Doc): Doc[] {
  return [...filter].flatMap(([name, condition]) => {
    if (name === '$comment') return [];
    if (name.startsWith('$') || !isDoc(condition) || !isOperatorDoc(condition))
      return [single(name, condition)];
    const withOptions = new Map(
      [...condition].filter(([operator]) => ['$regex', '$options'].includes(operator)),
    );
    return [...condition]
      .filter(([operator]) => operator !== '$options')
      .map(([operator, operand]) =>
        single(name, operator === '$regex' ? withOptions : single(operator, operand)),
      );
  });
}

/**
 * Builds the report. `isMatch` says which outcome to explain: under a negation, it is a match that fails the
 * document.
 */
class Report {
  readonly #document: Doc;
  readonly #context: Context;

  constructor(document: Doc, context: Context) {
    this.#document = document;
    this.#context = context;
  }

  filter(filter: Doc, isMatch: boolean): Doc {
    const clauses = clausesOf(filter);
    const [only] = clauses;
    return only && clauses.length === 1 ? this.#clause(only, isMatch) : this.#list('$and', clauses, isMatch);
  }

  #outcome(filter: Doc): boolean | MongoError {
    try {
      return compileFilter(filter, this.#context).test(this.#document);
    } catch (error) {
      if (error instanceof MongoError) return error;
      throw error;
    }
  }

  #list(operatorName: string, filters: Doc[], isMatch: boolean): Doc {
    const clauses = filters.flatMap((filter, index) =>
      this.#outcome(filter) === !isMatch ? [] : [{ index, details: this.filter(filter, isMatch) }],
    );
    return doc({ operatorName, [isMatch ? 'clausesSatisfied' : 'clausesNotSatisfied']: clauses });
  }

  #clause(clause: Doc, isMatch: boolean): Doc {
    const [name, operand] = [...clause][0] as [string, Value];
    if (name === '$and' || name === '$or') return this.#list(name, operand as Doc[], isMatch);
    if (name === '$nor') return this.#list(name, operand as Doc[], !isMatch);
    if (name === '$jsonSchema')
      return isMatch
        ? doc({ operatorName: name, reason: 'schema matched' })
        : explainSchema(operand, this.#document);
    if (name.startsWith('$'))
      return doc({ operatorName: name, specifiedAs: clause, ...this.#expression(clause, isMatch) });
    const implicit = operand instanceof Regex ? '$regex' : '$eq';
    const [operatorName, inner] = isOperatorDoc(operand)
      ? ([...(operand as Doc)].find(([operator]) => operator !== '$options') as [string, Value])
      : [implicit, operand];
    if (operatorName === '$not')
      return doc({ operatorName, details: this.filter(single(name, inner), !isMatch) });
    const details =
      operatorName === '$exists'
        ? { reason: isTruthy(inner) === isMatch ? 'path does exist' : 'path does not exist' }
        : this.#values(name, operatorName, isMatch);
    return doc({ operatorName, specifiedAs: clause, ...details });
  }

  #expression(clause: Doc, isMatch: boolean): Record<string, Literal> {
    const outcome = this.#outcome(clause);
    if (!(outcome instanceof MongoError))
      return {
        reason: isMatch ? 'expression did match' : 'expression did not match',
        expressionResult: isMatch,
      };
    const { code, codeName, message: errmsg } = outcome;
    return { reason: 'failed to evaluate aggregation expression', details: { code, codeName, errmsg } };
  }

  #values(path: string, operator: string, isMatch: boolean): Record<string, Literal> {
    const found: Value[] = [];
    const collect = (value: Value | undefined): boolean => {
      if (value !== undefined) found.push(value);
      return value === undefined;
    };
    alongPath(splitPath(path), collect, false)(this.#document);
    if (found.length === 0) return { reason: 'field was missing' };
    const values = OF_WHOLE_ARRAYS.includes(operator) ? found : found.flat();
    const considered = values.length === 1 ? { consideredValue: values[0] } : { consideredValues: values };
    const types = [...new Set(values.map(typeName))].sort();
    const ofTypes =
      types.length === 1
        ? { consideredType: types[0] }
        : { consideredTypes: types.length > 0 ? types : undefined };
    const [unmatched, matched, expected] = entryOf(WORDINGS, operator) ?? COMPARISON;
    if (expected && !types.some((type) => expected.includes(type))) {
      const wanted = expected.length === 1 ? { expectedType: expected[0] } : { expectedTypes: [...expected] };
      return { reason: 'type did not match', ...ofTypes, ...wanted, ...considered };
    }
    if (
      /^\$(geo|within)/.test(operator) &&
      !isMatch &&
      found.every((value) => storedShapes(value).length === 0)
    )
      return { reason: 'could not find a valid geometry at the given path', ...considered };
    return { reason: isMatch ? matched : unmatched, ...considered, ...(operator === '$type' && ofTypes) };
  }
}

function withoutValues(value: Value): Value {
  if (Array.isArray(value)) return value.map(withoutValues);
  if (!isDoc(value)) return value;
  const kept = [...value].filter(
    ([name]) => !/^(consideredValues?|duplicatedValue|additionalItems)$/.test(name),
  );
  return new Map(kept.map(([name, field]) => [name, name === 'specifiedAs' ? field : withoutValues(field)]));
}

/** The report for a document that does not match the validator. */
export function explainMismatch(validator: Doc, document: Doc, context: Context): Doc {
  const report = new Report(document, context).filter(validator, false);
  if (bsonSize(report, REPORT_BYTES_MAX) <= REPORT_BYTES_MAX) return report;
  return (withoutValues(report) as Doc).set('truncated', true);
}
