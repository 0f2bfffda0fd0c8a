import { expect, test } from 'vitest';
import { valueAt } from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import { parseItem } from './item-state.ts';

const LITERALS = [
  '1',
  '-0',
  '1.50',
  '1e3',
  '0.0000001',
  '9007199254740993',
  '"7"',
  'null',
  '[1.0]',
  '{"b":2.0}',
];
const PATHS = [['a'], ['a', 'b'], ['a', '0'], ['x', 'a'], ['missing'], ['__proto__']];

test.each(LITERALS)('a value keeps the digits that the whole item gives it: %s', (literal) => {
  const body = Buffer.from(
    `{"a":0, "\\u0061" : ${literal},"x":{"a":${literal}},"__proto__":${literal},"z":2.50}`,
  );
  for (const path of PATHS) expect(valueInBody(body, path)).toStrictEqual(valueAt(parseItem(body), path));
});
