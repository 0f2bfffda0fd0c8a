import { expect, test } from 'vitest';
import { forwardStatement } from './forwarded-statements.ts';

test.each([
  ['cassandra', { isTyped: true }, 3, false],
  ['gremlin', { bindings: '{}' }, 3, false],
  ['gremlin', {}, 3, true],
  ['mongo', { isTyped: true }, 3, true],
  ['cassandra', { isTyped: true }, 4, true],
])(
  'a statement of %s with %j travels at cluster version %i: %s',
  async (api, statement, version, travels) => {
    const sent = [];
    const forwarder = { isNeeded: () => true, send: async (...message) => void sent.push(message) };
    const engine = { account: { features: [`version${version}`] } };
    const outcome = await forwardStatement({ forwarder, engine }, { api, statement }).catch(
      ({ code }) => code,
    );
    expect([sent.length, outcome]).toEqual(travels ? [1, undefined] : [0, 'Conflict']);
  },
);
