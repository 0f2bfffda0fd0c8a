/** JSON as clients may spell it: names that come twice, needless escapes, odd numbers, white space. */
import * as fc from 'fast-check';

const space = fc.constantFrom('', '', '', ' ', '\n\t ', '\r');

function spelled(text: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc.tuple(text, fc.nat(4)).map(([value, way]) => {
    if (way > 0) return JSON.stringify(value);
    const last = value
      .slice(-1)
      .replace(/./s, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
    return `${JSON.stringify(value.slice(0, -1)).slice(0, -1)}${last}"`;
  });
}

const name = spelled(fc.constantFrom('a', 'b', 'c', 'ab', 'é', '', '"', '\\', '0', '__proto__', '\ud800'));

const piece = fc.constantFrom(
  'x',
  'x'.repeat(49),
  'x'.repeat(99),
  'é',
  '😀',
  '\ud83d',
  '"',
  '\\',
  '\0',
  '}',
  ',',
);

const number = fc.oneof(
  fc.constantFrom('0', '-0', '-0.0', '1E2', '1.50e+1', '1e-400', '123456789012345', '9007199254740993'),
  fc.integer().map(String),
  fc.tuple(fc.integer(), fc.nat()).map(([whole, fraction]) => `${whole}.${fraction}`),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
);

const { object } = fc.letrec<{ value: string; array: string; object: string }>((tie) => ({
  value: fc
    .tuple(
      space,
      fc.oneof(
        { maxDepth: 4 },
        spelled(fc.string({ unit: piece, maxLength: 8 })),
        number,
        fc.constantFrom('true', 'false', 'null'),
        tie('array'),
        tie('object'),
      ),
      space,
    )
    .map((parts) => parts.join('')),
  array: fc.tuple(space, fc.array(tie('value'), { maxLength: 4 })).map(([inner, all]) => `[${inner}${all}]`),
  object: fc
    .tuple(space, fc.array(fc.tuple(space, name, space, tie('value')), { maxLength: 4 }))
    .map(([inner, all]) => `{${inner}${all.map(([a, key, b, value]) => `${a}${key}${b}:${value}`)}}`),
}));

/** Texts of objects. */
export const spelledObject: fc.Arbitrary<string> = object;
