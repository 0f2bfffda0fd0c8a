import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';
import { MANAGEMENT_ROUTES } from '../../src/api/management/index.ts';
import { COMMANDS } from '../../src/config/index.ts';
import { commandsIn } from '../fixtures/interface/help.ts';
import { declaredTypes, typeBreaks } from '../fixtures/interface/library.ts';
import { fields, missingNames, type Recorder } from '../fixtures/interface/recorder.ts';
import { recordInterface, releasedRecords } from '../fixtures/recorded-interface.ts';
import { ownServers } from './kit/own-servers.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

describe('the build', () => {
  let current: Recorder;
  beforeAll(async () => {
    current = await recordInterface(ROOT);
  }, 300_000);

  test('answers every call of the recorder as expected', () => {
    expect(current.failures).toEqual([]);
  });

  test.each(releasedRecords('interface.json'))('has every name of %s', (_, text) => {
    expect(missingNames(JSON.parse(text), current.names)).toEqual([]);
  });

  test('has no command that the recorder leaves out, but the one that the cluster suite runs', () => {
    const run = Object.keys(current.names).filter((subject) => !/--help|\(fails\)/.test(subject));
    const commands = COMMANDS.flatMap(({ usage }) => usage.flatMap(([form]) => commandsIn(form)));
    const left = commands.filter((command) => !run.some((line) => `${line} `.startsWith(`${command} `)));
    expect(left).toEqual(['orrery cluster up']);
  });

  test('has no management route that the recorder leaves out', () => {
    const calls = Object.keys(current.names).map((subject) => subject.split(/[ ?]/));
    const left = MANAGEMENT_ROUTES.flatMap(({ method, pattern }) => {
      const paths = calls
        .filter((call) => call[0] === method && pattern.test(call[1]))
        .map((call) => call[1]);
      const actions = /\(([\w|-]+)\)\$$/.exec(pattern.source)?.[1].split('|') ?? [''];
      return actions
        .filter((action) => !paths.some((path) => path.endsWith(action)))
        .map((action) => `${method} ${pattern} ${action}`);
    });
    expect(left).toEqual([]);
  });
});

test('a field may be added, but may not go or change its type', () => {
  const missing = (body) => missingNames({ route: fields([{ n: 1 }]) }, { route: fields(body) });
  expect(missing([{ n: 2, more: true }])).toEqual([]);
  for (const body of [[{ m: 1 }], [{ n: '1' }], [{ n: [1] }], { n: 1 }])
    expect(missing(body)).toContain('route: [].n: number');
});

describe('the declared types', () => {
  const own = ownServers();
  const records = releasedRecords('types.txt');

  test.each(records)('serve a program for %s', (_, text) => {
    expect(typeBreaks(text, declaredTypes(ROOT), own.data)).toBe('');
  });

  test.each([
    ['an option goes', 'seed?: string;', ''],
    ['an option accepts less', "'multi' | 'single'", "'multi'"],
    ['an optional result goes', 'gremlin?: string;', ''],
    ['a result changes its type', 'readonly key: string', 'readonly key: string | null'],
    ['a method accepts less', 'timeoutMs?:', 'timeoutMs:'],
    ['a type is renamed', 'Apis', 'Connections'],
  ])('break if %s', (_, before, after) => {
    const [[, text]] = records;
    expect(typeBreaks(text, text.replaceAll(before, after), own.data)).toMatch(/check\.ts.*error/);
  });
});
