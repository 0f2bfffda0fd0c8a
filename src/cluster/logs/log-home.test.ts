import { expect, test } from 'vitest';
import { TermHistory } from './log-home.ts';

test('terms only rise, unless the log was created anew', () => {
  const terms = new TermHistory();
  for (const term of [1, 5]) terms.begin({ identity: 'first', term });
  for (const term of [5, 4]) expect(() => terms.begin({ identity: 'first', term })).toThrow('only rise');
  expect(() => terms.begin({ identity: 'second', term: 1 })).not.toThrow();
});
