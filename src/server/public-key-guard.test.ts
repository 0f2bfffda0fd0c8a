import { expect, test } from 'vitest';
import { loggerOf } from '../base/index.ts';
import { readEmulatorOptions, readOptions } from '../config/index.ts';
import { guardPublicKey } from './public-key-guard.ts';

test.each([
  [false, '--host 127.0.0.1', 'silent'],
  [false, '--host 0.0.0.0', 'warn'],
  [true, '--host localhost', 'DataDirectoryError'],
  [true, '--host 0.0.0.0 --allow-public-key', 'DataDirectoryError'],
  [true, '--host ::1 --allow-key-downgrade', 'silent'],
  [true, '--host 127.example.test --allow-key-downgrade', 'warn'],
])('own key before: %s, now the public key with %s: %s', async (hasHadOwnKey, flags, expected) => {
  const events = [];
  const logger = loggerOf((_, level) => events.push(level));
  const { options } = readOptions(flags.split(' '), {});
  await guardPublicKey({ state: { security: { hasHadOwnKey } } }, options, logger).catch(({ name }) =>
    events.push(name),
  );
  expect(events.join() || 'silent').toBe(expected);
});

test('an empty ORRERY_KEY opens nothing', () => {
  const env = { ORRERY_KEY: '' };
  const refused = [expect.stringContaining('ORRERY_KEY is empty')];
  expect(readOptions([], env).options.settings.remoteClients).toBe('refused');
  for (const flag of ['--allow-public-key', '--allow-key-downgrade'])
    expect(readOptions([flag], env).problems).toEqual(refused);
  expect(readOptions(['--allow-public-key', '--key=AAAA'], env).kind).toBe('options');
  expect(readEmulatorOptions([], env, () => '')).toEqual(refused);
});
