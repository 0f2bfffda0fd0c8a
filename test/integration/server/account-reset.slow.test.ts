import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { messageOf, replyOf } from '../../kit/mongo-client.ts';
import { serve } from './managed-server.ts';

test('once the account is reset, the global ports lead to its first region', async () => {
  const { ask, apis, resetAccount } = await serve('--ephemeral', '--regions', 'West US,East US');
  expect((await ask('POST /regions/offline', { token: '', body: { region: 'West US' } })).status).toBe(200);
  await resetAccount();
  // A handover of the ports that is still under way would end this connection.
  const socket = connect(Number(new URL(apis.mongo).port), '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  socket.write(messageOf({ hello: 1 }));
  const { value } = await socket[Symbol.asyncIterator]().next();
  expect(value && replyOf(value)).toMatchObject({ ok: 1, tags: { region: 'West US' } });
});
