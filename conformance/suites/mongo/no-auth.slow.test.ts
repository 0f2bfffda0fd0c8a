import { expect } from 'vitest';
import { oneMachine } from '../../harness/deployment.ts';
import { codeOf, mongoClients } from '../../harness/mongo.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const { describe, test } = oneMachine('only orrery start has this flag');

describe('--mongo-no-auth', () => {
  const server = TestedServer.during({ flags: ['--regions', 'West US', '--mongo-no-auth'] });
  const connect = mongoClients();
  const insert = (uri: string) =>
    codeOf(
      connect(uri)
        .db('d')
        .collection('c')
        .insertOne({ pad: 'x'.repeat(100_000) }),
    );

  test('admits a client without a user, and still checks a password that is given', async () => {
    const { mongo } = server.apis;
    expect(await insert(mongo.replace(/\/\/.*@/, '//'))).toBeUndefined();
    expect(await insert(mongo)).toBeUndefined();
    expect(await insert(mongo.replace(/:[^:]*@/, ':wrong@'))).toBe(18);
  });
});
