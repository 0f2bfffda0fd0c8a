import { expect, test } from 'vitest';
import { misspelledVariables } from './misspelled-variables.ts';

test('a near miss of a variable is named, and no other variable is', () => {
  const names = ['ORRERY_REQUIRE_TSL', 'ORRERY_KEY', 'ORRERY_FROM', 'ORRERY_SERVICE_HOST', 'REQUIRE_TSL'];
  expect(misspelledVariables(Object.fromEntries(names.map((name) => [name, '1'])))).toEqual([
    'ORRERY_REQUIRE_TSL is ignored; did you mean ORRERY_REQUIRE_TLS?',
  ]);
});
