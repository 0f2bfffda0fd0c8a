/** Items whose few names and values meet often, in every spelling that JSON allows. */
import * as fc from 'fast-check';

export const NAMES = ['a', 'b', 'ab', 'a b', 'ttl', 'x~', 'é', 'a/b', 'a'.repeat(20)];
export const TEXTS = [
  '',
  'a',
  'ab',
  'b',
  'A',
  'a"',
  'a\\',
  'a/',
  '\n',
  'é',
  '～',
  '😀',
  '\ud83d',
  '"a":1',
  '1',
];
const NUMBER_SPELLINGS = [
  ...['0', '-0', '0.0', '1', '1.0', '1e0', '10E-1', '-1', '-1.5', '2', '0.1', '0.10000000000000001', '1e2'],
  ...['100', '0.30000000000000004', '9007199254740993', `1.${'0'.repeat(45)}1`, `0.${'0'.repeat(30)}1`],
];
export const NUMBERS = [...new Set(NUMBER_SPELLINGS.map((text) => Number(text) + 0))];
export const SCALARS = [...TEXTS, ...NUMBERS, true, false, null];

const space = fc.constantFrom('', '', '', '', ' ', '\r\n\t');

/** Now and then, one character is a needless escape. */
function spelled(texts: string[]) {
  return fc.tuple(fc.constantFrom(...texts), fc.nat(40)).map(([text, way]) => {
    const plain = (part) => JSON.stringify(part).slice(1, -1);
    if (way === 4) return JSON.stringify(text).replace('/', '\\/');
    const at = way % 2 === 0 ? 0 : text.length - 1;
    if (way > 4 || text === '') return JSON.stringify(text);
    const hex = text.charCodeAt(at).toString(16).padStart(4, '0');
    return `"${plain(text.slice(0, at))}\\u${way < 2 ? hex : hex.toUpperCase()}${plain(text.slice(at + 1))}"`;
  });
}

/** The members of an object, without its braces. A name may come twice. */
export function spelledMembers(names = NAMES): fc.Arbitrary<string> {
  const scalar = fc.oneof(
    spelled([...TEXTS, 'x'.repeat(37)]),
    fc.constantFrom(...NUMBER_SPELLINGS),
    fc.constantFrom('true', 'false', 'null', '1', '"a"'),
  );
  const membersOf = (value, maxLength) =>
    fc
      .array(fc.tuple(space, spelled([...names, 'a', 'a', 'b']), space, space, value, space), { maxLength })
      .map((all) => all.map(([a, name, b, c, text, d]) => `${a}${name}${b}:${c}${text}${d}`).join());
  const nestedTo = (depth) => {
    if (depth === 0) return scalar;
    const inner = nestedTo(depth - 1);
    return fc.oneof(
      { arbitrary: scalar, weight: 4 },
      fc.array(inner, { maxLength: 2 }).map((all) => `[${all}]`),
      membersOf(inner, 2).map((members) => `{${members}}`),
    );
  };
  return membersOf(nestedTo(2), 5);
}
