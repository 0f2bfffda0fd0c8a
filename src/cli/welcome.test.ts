import { expect, test } from 'vitest';
import { welcomeLines } from './welcome.ts';

test('with several regions, a line has the Cassandra port of each', () => {
  const regionAt = (name, port) => ({
    name,
    endpoint: 'http://[::1]:1/',
    apis: { cassandra: { contactPoint: `[::1]:${port}` } },
  });
  const server = {
    endpoint: 'http://[::1]:8081/',
    apis: { cassandra: { username: 'orrery' } },
    regions: [regionAt('A', 10360), regionAt('B', 10370)],
  };
  expect(welcomeLines(server, {})).toContain(
    '  CQL regions  A :10360, B :10370; as data centers for user orrery+regions',
  );
});

test('each language has one line that names the certificate', () => {
  const server = {
    endpoint: 'http://127.0.0.1:8081/',
    apis: {},
    regions: [],
    certificatePath: '/my data/ca.pem',
  };
  const lines = welcomeLines(server, {}).filter((line) => line.includes('"/my data/ca.pem"'));
  expect(lines.map((line) => line.trim().split(' ')[0])).toEqual([
    'JavaScript',
    '.NET',
    'Java',
    'Python',
    'Go',
    'Rust',
  ]);
  expect(welcomeLines(server, {}, true).filter((line) => line.includes('ca.pem'))).toEqual([
    '  Certificate  /my data/ca.pem',
  ]);
  expect(lines[2]).toContain('https://localhost:8081/');
  expect(welcomeLines(server, {})).toContain(
    '  .NET string  AccountEndpoint=http://127.0.0.1:8081/;AccountKey=<key>;DisableServerCertificateValidation=True;',
  );
});
