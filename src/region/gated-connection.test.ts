import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { MemoryConnection } from '../../test/kit/memory-connection.ts';
import { GatedConnection } from './gated-connection.ts';

test('an API that streams waits while the region is paused, and loses the connection when it stops', async () => {
  const accepted = [];
  const accept = (connection) => {
    accepted.push(connection);
    return { onData() {}, onClose() {} };
  };
  let admission = accept;
  const gate = { enter: () => admission, onClose() {}, onFault: expect.unreachable };
  const client = new MemoryConnection((connection) => new GatedConnection(connection, gate));
  client.send('subscribe');

  const pause = {};
  admission = new Promise((resolve) => Object.assign(pause, { end: resolve }));
  const drained = accepted[0].drained();
  expect(await Promise.race([drained, setImmediate('waiting')])).toBe('waiting');
  admission = accept;
  pause.end();
  await drained;
  expect(client.isClosed).toBe(false);

  admission = undefined;
  await accepted[0].drained();
  expect(client.isClosed).toBe(true);
});
