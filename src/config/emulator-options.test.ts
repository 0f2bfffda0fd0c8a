import { expect, test } from 'vitest';
import { readEmulatorOptions } from './emulator-options.ts';
import { readOptions } from './start-options.ts';

const KEY = btoa('a key of our own');
const read = (line: string, env = {}) =>
  readEmulatorOptions(line.split(' ').filter(Boolean), env, (path) => {
    if (path === '/key') return `${KEY}\r\n`;
    throw Object.assign(new Error(), { code: 'ENOENT' });
  });

test("the defaults are the emulator's", () => {
  expect(read('')).toMatchObject({
    ...{ protocol: 'http', health: { port: 8080 }, initPath: undefined, notes: [] },
    start: {
      ...{ regions: ['South Central US'], consistency: 'Strong', singleEndpoint: true, data: undefined },
      emulator: { port: 8081, managementPort: 1234 },
      apis: expect.arrayContaining([{ api: 'mongo', port: 10_255, isRequired: false }]),
    },
  });
});

test('flags beat variables, and a switch takes its value as the next word', () => {
  const env = {
    PORT: '65535',
    PROTOCOL: 'http',
    ENABLE_EXPLORER: 'true',
    LOG_LEVEL: 'quiet',
    ORRERY_DATA: '/data',
  };
  const flags =
    '--protocol https --enable-explorer false --key-file /key --enable-init-data=true --data-path /d';
  expect(read(`${flags} --gateway-endpoint https://Cosmos:8081/`, env)).toMatchObject({
    ...{ protocol: 'https', initPath: '/init' },
    start: {
      ...{ key: KEY, logLevel: 'silent', data: '/d', tls: { names: ['cosmos'] } },
      emulator: { port: 65_535, managementPort: 0 },
    },
  });
});

test('each setting without effect gets one note', () => {
  const env = {
    ...{ ENABLE_TELEMETRY: 'false', AZURE_COSMOS_EMULATOR_PARTITION_COUNT: 'None', ORRERY_DATA: '/data' },
    ...{ AZURE_COSMOS_EMULATOR_KEY: KEY, AZURE_COSMOS_EMULATOR_ENABLE_DATA_PERSISTENCE: 'False' },
  };
  const { notes, start } = read('--verbose --query-buffer-size 8192', env);
  expect(notes.map((note) => note.split(' has no effect: ')[0])).toEqual([
    ...['ENABLE_TELEMETRY', '--verbose', '--query-buffer-size', 'AZURE_COSMOS_EMULATOR_PARTITION_COUNT'],
  ]);
  expect(start).toMatchObject({ key: KEY, data: undefined });
});

test('ORRERY_ variables set the rest', () => {
  const { start } = read('', { ORRERY_REGIONS: 'A,B', ORRERY_WRITE: 'multi', ORRERY_STRICT: 'true' });
  expect(start).toMatchObject({ regions: ['A', 'B'], consistency: 'Session', settings: { strict: true } });
});

test('any bearer token is accepted, unless the server has its own key or issuer', () => {
  const accepts = (line, env) => read(line, env).start.settings.acceptAnyToken;
  expect(accepts('', {})).toBe(true);
  expect(accepts('--key-file /key', {})).toBeUndefined();
  expect(accepts('', { ORRERY_KEY: KEY })).toBeUndefined();
  expect(
    accepts('', { ORRERY_OIDC_ISSUER: 'http://localhost:1', ORRERY_OIDC_AUDIENCE: 'a' }),
  ).toBeUndefined();
  expect(accepts('', { ORRERY_ACCEPT_ANY_TOKEN: 'false' })).toBeUndefined();
});

test('all problems are listed', () => {
  expect(read('--protocol ftp --key-file /none --typo', { PORT: 'x' })).toHaveLength(4);
});

test("orrery start reads none of the emulator's variables", () => {
  const env = { PORT: '1', PROTOCOL: 'x', DATA_PATH: '/d', LOG_LEVEL: 'x', AZURE_COSMOS_EMULATOR_KEY: KEY };
  expect(readOptions([], env)).toEqual(readOptions([], {}));
});
