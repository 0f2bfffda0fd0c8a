import { expect, test } from 'vitest';
import { commandsIn } from '../../test/fixtures/interface/help.ts';
import { COMMANDS } from './commands.ts';
import { flagOf, helpFor, managementUrl, OPTIONS, readFlags } from './index.ts';

test('help names every flag with its variable', () => {
  const help = helpFor(['start', '--help']);
  for (const name of Object.keys(OPTIONS)) expect(help).toContain(`  ${flagOf(name)}`);
  expect(help).toContain('--allow-faults');
  expect(help).toContain('ORRERY_ALLOW_FAULTS');
  expect(help).toContain('ORRERY_PORT; default 8081)');
  expect(help).toContain('--write multi|single');
  expect(Math.max(...help.split('\n').map((line) => line.length))).toBeLessThanOrEqual(100);
});

test.each(COMMANDS)(
  'orrery $name has its own help, with an example that parses',
  ({ name, example, options }) => {
    const help = helpFor([...name.split(' '), '--help']);
    expect(help).toContain(example);
    expect(help).toBe(helpFor(['help', ...name.split(' ')]));
    expect(help.match(/(?<=^ {2})--[a-z-]+/gm)).toEqual(Object.keys(options).map(flagOf));
    expect(options).toHaveProperty('json');
    const words = example.match(/"[^"]*"|\S+/g).map((word) => word.replaceAll('"', ''));
    expect(words.join(' ').startsWith(`orrery ${name}`)).toBe(true);
    expect(readFlags(options, words, {}).problems).toEqual([]);
    expect(helpFor(words.slice(1))).toBeUndefined();
  },
);

test('the overview lists every command, and a group its own', () => {
  for (const { name } of COMMANDS) expect(helpFor(['--help', '--all'], true)).toContain(`\norrery ${name} `);
  expect(helpFor(['cluster'])).toContain('orrery cluster init DIR');
  expect(helpFor(['cluster', '-h'])).not.toContain('orrery export');
});

test('the management listener defaults to the port plus nine, unless its URL is given', () => {
  const url = (values: Partial<Parameters<typeof managementUrl>[0]>): string =>
    managementUrl({ host: '127.0.0.1', port: 8081, management: undefined, ...values });
  expect(url({})).toBe('http://127.0.0.1:8090');
  expect(url({ host: '::', port: 9000 })).toBe('http://localhost:9009');
  expect(url({ host: '::1' })).toBe('http://[::1]:8090');
  expect(url({ management: 'http://h:1/' })).toBe('http://h:1');
});

test('orrery --help names every command on one screen', () => {
  const lines = helpFor(['--help'], true).split('\n');
  expect(lines.flatMap(commandsIn).sort()).toEqual(COMMANDS.map(({ name }) => `orrery ${name}`).sort());
  expect(lines.length).toBeLessThan(24);
  expect(lines.filter(({ length }) => length > 80)).toEqual([]);
});
