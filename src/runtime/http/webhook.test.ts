import { expect, test } from 'vitest';
import { isLinkLocal } from './webhook.ts';

test('link-local addresses are recognized in both families', () => {
  const addresses = ['169.254.1.1', '::ffff:a9fe:101', 'fe80::1', '127.0.0.1'];
  expect(addresses.map(isLinkLocal)).toEqual([true, true, true, false]);
});
