import { expect, test } from 'vitest';
import { loggerOf } from '../base/index.ts';
import { readOptions } from '../config/index.ts';
import { guardPublicKey } from './public-key-guard.ts';

test.each([
  [false, '--host 127.0.0.1', 'silent'],
  [false, '--host 0.0.0.0', 'warn'],
  [true, '--host localhost', 'warn'],
  [true, '--host ::1', 'warn'],
  [true, '--host ::', 'DataDirectoryError'],
  [true, '--host 127.example.test', 'DataDirectoryError'],
  [true, '--host 0.0.0.0 --allow-public-key', 'warn'],
])('own key before: %s, now the public key with %s: %s', async (hasHadOwnKey, flags, expected) => {
  const events = [];
  const logger = loggerOf((_, level) => events.push(level));
  const { options } = readOptions(flags.split(' '), {});
  await guardPublicKey({ state: { security: { hasHadOwnKey } } }, options, logger).catch(({ name }) =>
    events.push(name),
  );
  expect(events.join() || 'silent').toBe(expected);
});
