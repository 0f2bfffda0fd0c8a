import { expect, test } from 'vitest';
import { beginEnvironment } from '../eval/environment.ts';
import { resourceSteps } from './resource-query.ts';

const ENVIRONMENT = beginEnvironment({ nowMs: () => 0, random: () => 0 });

test.each([
  'SELECT VALUE COUNT(1) FROM c JOIN a IN c.l JOIN b IN c.l JOIN d IN c.l JOIN e IN c.l JOIN f IN c.l',
  'SELECT VALUE 1 FROM c JOIN a IN c.l JOIN b IN c.l JOIN d IN c.l JOIN e IN c.l WHERE a + b + d + e < 0',
])('a query that makes billions of rows of one resource can be aborted: %s', (query) => {
  const list = Array.from({ length: 300 }, (_, place) => place);
  const steps = resourceSteps({ query, parameters: [] }, [{ id: '1', l: list }], ENVIRONMENT);
  for (let turn = 0; turn < 100; turn++) expect(steps.next().done).toBe(false);
  steps.return([]);
});
