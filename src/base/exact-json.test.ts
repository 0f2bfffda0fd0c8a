import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseExact } from './exact-json.ts';
import { stringifyJson } from './json.ts';

test('numbers and strings that look like them survive a round trip', async () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,22})(\.0{0,8}\d{1,20})?([eE][+-]?\d{1,2})?$/);
  await fc.assert(
    fc.property(number, fc.string(), (digits, noise) => {
      const string = JSON.stringify(`${noise}",${digits}\\`);
      for (const text of [digits, `{${string}:[${string},${digits}],"__proto__":${digits}}`])
        expect(stringifyJson(parseExact(text))).toBe(text);
    }),
  );
});

test('deep nesting does not overflow the stack', () => {
  expect(Array.isArray(parseExact(`${'['.repeat(50_000)}1.0${']'.repeat(50_000)}`))).toBe(true);
});
