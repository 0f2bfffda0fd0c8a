import { expect, test } from 'vitest';
import { welcomeLines } from './welcome.ts';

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
  expect(lines[2]).toContain('https://localhost:8081/');
});
