import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, test } from 'vitest';

const require = createRequire(import.meta.url);

test('the package exports its library and its manifest, and nothing else', () => {
  expect(require.resolve('orrery')).toMatch(/library\.cjs$/);
  expect(Object.keys(require('orrery'))).toEqual(['start']);
  expect(require('orrery/package.json').name).toBe('orrery');
  expect(() => require.resolve('orrery/dist/cli/main.js')).toThrow('is not defined by "exports"');
});

test.each([
  ['cli', 'p-limit'],
  ['console', 'preact'],
])('the licences of dist/%s name the version of %s', (folder, name) => {
  const version = require('orrery/package.json').devDependencies[name];
  const licences = readFileSync(new URL(`../../dist/${folder}/LICENSES.txt`, import.meta.url), 'utf8');
  expect(licences).toContain(`${name}@${version} (MIT)\n`);
});
