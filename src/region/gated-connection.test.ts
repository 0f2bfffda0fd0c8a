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

test.each([true, false])(
  'a region that has left lets a handler refuse input if it retires (%s)',
  (retires) => {
    const accept = () => {
      let isRetired = false;
      return {
        retire() {
          isRetired = retires;
          return isRetired;
        },
        onData: () => received.push(isRetired ? 'refused' : 'run'),
        onClose() {},
      };
    };
    const received = [];
    let admission = accept;
    const gate = { enter: () => admission, onClose() {}, onFault: expect.unreachable };
    const client = new MemoryConnection((connection) => new GatedConnection(connection, gate));
    client.send('first');
    admission = undefined;
    client.send('second');
    expect([received, client.isClosed]).toEqual(retires ? [['run', 'refused'], false] : [['run'], true]);
  },
);
