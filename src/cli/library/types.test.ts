import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { OPTIONS } from '../../config/index.ts';

test('the options of start() are the flags of orrery start, and no others', () => {
  const [options] = readFileSync(new URL('types.d.ts', import.meta.url), 'utf8').split('interface Apis');
  const names = options.match(/(?<=^ {2}(\| ')?)[[\w]+/gm);
  expect(names.sort()).toEqual(Object.keys(OPTIONS).sort());
});
