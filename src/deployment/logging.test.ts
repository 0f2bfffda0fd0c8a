import { expect, test } from 'vitest';
import { createLogger } from './logging.ts';

test.each([true, false])('filters by level and masks secrets (json: %s)', (json) => {
  const lines = [];
  const logger = createLogger({ logLevel: 'warn', json, key: 'c2VjcmV0+w==' }, (line) => lines.push(line));
  logger.info('hidden');
  logger.warn('c2VjcmV0+w== AccountKey=b3RoZXI=; postgres://me:word@db', { url: 'c2VjcmV0%2Bw%3D%3D' });
  const msg = '<key> AccountKey=<key>; postgres://me:<key>@db';
  if (json)
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ level: 'warn', msg, url: '<key>' }]);
  else expect(lines).toEqual([msg]);
});

test('a record is written although no module can be loaded', () => {
  const load = () => {
    throw new Error('too many open files');
  };
  const records = [];
  const write = (line) => records.push(JSON.parse(line));
  const logger = createLogger({ logLevel: 'info', json: true, key: 'secret' }, write, load);
  logger.warn('a secret', { region: 'One' });
  expect(records).toEqual([
    { level: 'warn', time: expect.stringMatching(/Z$/), region: 'One', msg: 'a <key>' },
  ]);
});
