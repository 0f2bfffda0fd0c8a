import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';
import { MANAGEMENT_ROUTES } from '../../src/api/management/index.ts';
import { COMMANDS } from '../../src/config/index.ts';
import { announcedBreaks, promisedTypes, unannouncedBreaks } from '../fixtures/interface/breaks.ts';
import { commandsIn } from '../fixtures/interface/help.ts';
import { declaredTypes, typeBreaks } from '../fixtures/interface/library.ts';
import { fields, missingNames, type Recorder } from '../fixtures/interface/recorder.ts';
import { recordInterface, releasedRecord } from '../fixtures/recorded-interface.ts';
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

  test('has every name of the release, unless the changelog names the break', () => {
    expect(unannouncedBreaks(JSON.parse(releasedRecord('interface.json')), current.names)).toEqual([]);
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

test.each([
  ['orrery start --help', '--old: switch', ['--new'], '--old'],
  ['GET /metrics', 'orrery_old_ms_bucket{le}', [], 'orrery_old_ms'],
  ['GET /a (node)', '.nodes[].old.inner: string', ['.nodes[].older: string'], 'old'],
  ['GET /a', '.n: number', ['.n: string'], 'n'],
  ['GET /a', 'status 200', ['status 403'], 'GET /a'],
  ['orrery old --help', '--flag', undefined, 'orrery old'],
])('in %s, the loss of %s needs a row of the changelog', (subject, name, left, term) => {
  const breaks = (changelog) =>
    unannouncedBreaks({ [subject]: [name] }, { [subject]: left }, announcedBreaks(changelog));
  const table = (change, step) => `### Breaking changes\n\n| ${change} | ${step} |\n`;
  expect(breaks(`## 2\n${table(`\`${term}\` is gone`, 'Leave it out')}`)).toEqual([]);
  for (const changelog of [
    `## 2\n${table(`\`${term}\` is gone`, '')}`,
    `## 2\n${table('`other` is gone', `Use \`${term}\``)}`,
    `## 2\n## 1\n${table(`\`${term}\` is gone`, 'Leave it out')}`,
  ])
    expect(breaks(changelog)).toEqual([`${subject}: ${name} (name \`${term}\`)`]);
});

describe('the declared types', () => {
  const own = ownServers();
  const text = releasedRecord('types.txt');

  test('serve a program for the release, unless the changelog names the break', () => {
    expect(typeBreaks(promisedTypes(text), declaredTypes(ROOT), own.data)).toBe('');
  });

  test('may lose an option that the changelog names', () => {
    const promised = promisedTypes(text, new Set(['seed']));
    expect(typeBreaks(promised, text.replace('seed?: string;', ''), own.data)).toBe('');
  });

  test.each([
    ['an option goes', 'seed?: string;', ''],
    ['an option accepts less', "'multi' | 'single'", "'multi'"],
    ['an optional result goes', 'gremlin?: string;', ''],
    ['a result changes its type', 'readonly key: string', 'readonly key: string | null'],
    ['a method accepts less', 'timeoutMs?:', 'timeoutMs:'],
    ['a type is renamed', 'Apis', 'Connections'],
  ])('break if %s', (_, before, after) => {
    expect(typeBreaks(text, text.replaceAll(before, after), own.data)).toMatch(/check\.ts.*error/);
  });
});
