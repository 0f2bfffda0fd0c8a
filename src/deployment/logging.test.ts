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
