import { expect, test } from 'vitest';
import { Binder } from './binder.ts';

test('a repeated error is recorded once, without scanning all earlier errors', () => {
  const binder = new Binder();
  let looks = 0;
  for (let i = 0; i < 2_000; i++) {
    binder.faults.report({
      get code() {
        looks++;
        return 'SC2001';
      },
      message: 'unknown',
      location: { start: i % 1_000, end: 1_000 },
    });
  }
  expect(looks).toBeLessThan(10_000);
  const errors = Array.from({ length: 1_000 }, (_, start) => {
    return { severity: 'Error', location: { start, end: 1_000 }, code: 'SC2001', message: 'unknown' };
  });
  expect(() => binder.faults.check()).toThrow(JSON.stringify({ errors }));
});
