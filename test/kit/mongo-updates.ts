import * as fc from 'fast-check';

/** A document, and updates of it with every operator. Values are extended JSON. */
export const START_DOCUMENT = {
  _id: 1,
  n: 1,
  long: { $numberLong: '9007199254740993' },
  money: { $numberDecimal: '100.00' },
  ratio: { $numberDouble: '1.0' },
  tags: ['a', 'B'],
  rows: [
    { k: 1, q: 1 },
    { k: 2, q: 2 },
  ],
  o: { x: 1 },
};

const small = fc.integer({ min: 1, max: 4 });
const scalar = fc.oneof(small, fc.constantFrom('a', 'b', null, { $date: '2030-01-01T00:00:00Z' }, { x: 2 }));
const number = fc.oneof(small, fc.constantFrom(0.5, -1, { $numberLong: '7' }, { $numberDecimal: '-10.5' }));
const numeric = fc.constantFrom(
  'n',
  'long',
  'money',
  'ratio',
  'o.x',
  'rows.0.q',
  'rows.1.q',
  'rows.$[].q',
  'fresh',
);
const anywhere = fc.oneof(numeric, fc.constantFrom('o', 'tags', 'tags.1', 'tags.4', 'deep.er'));
const array = fc.constantFrom('tags', 'tags', 'o.list');
const each = fc.record(
  {
    $each: fc.array(scalar, { maxLength: 2 }),
    $position: fc.nat(1),
    $slice: fc.constantFrom(-3, 2),
    $sort: fc.constantFrom(1, -1),
  },
  { requiredKeys: ['$each'] },
);
const clause = (operator, path, operand) => fc.tuple(fc.constant(operator), path, operand);
const clauses = fc.oneof(
  clause('$set', anywhere, scalar),
  clause('$unset', anywhere, fc.constant('')),
  clause('$inc', numeric, number),
  clause('$inc', fc.constant('rows.$[big].q'), small),
  clause('$mul', numeric, number),
  clause('$min', numeric, number),
  clause('$max', numeric, number),
  clause('$bit', fc.constantFrom('n', 'long'), fc.constantFrom({ xor: 3 }, { or: 4 })),
  clause('$rename', fc.constantFrom('n', 'fresh'), fc.constantFrom('renamed', 'o.y')),
  clause('$push', array, fc.oneof(scalar, each)),
  clause('$addToSet', array, fc.oneof(scalar, fc.constant({ $each: ['a', 1] }))),
  clause('$pop', array, fc.constantFrom(1, -1)),
  clause('$pull', array, fc.oneof(scalar, fc.constant({ $gt: 2 }))),
  clause('$pull', fc.constant('rows'), fc.constant({ q: { $gte: 2 } })),
  clause('$pullAll', array, fc.constant(['a', 2])),
);

/** Some are refused, because their paths overlap. */
export const operatorUpdate = fc
  .tuple(
    fc.array(clauses, { minLength: 1, maxLength: 3 }),
    fc.constantFrom(undefined, undefined, { locale: 'en', strength: 2 }),
  )
  .map(([all, collation]) => {
    const update = {};
    for (const [operator, path, operand] of all) update[operator] = { ...update[operator], [path]: operand };
    const arrayFilters = all.some(([, path]) => path.includes('big')) ? [{ 'big.q': { $gte: 2 } }] : [];
    return { update, arrayFilters, ...(collation && { collation }) };
  });
