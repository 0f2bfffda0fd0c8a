import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { MemoryConnection } from '../../../test/kit/memory-connection.ts';
import { createSimulatedClock } from '../../../test/kit/simulated-clock.ts';
import { sleep, waitUntil } from '../../runtime/index.ts';
import { GatedConnection } from './gated-connection.ts';
import { RELEASE_MS } from './quiet-close.ts';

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

test.each([
  ['pauses between requests', 100, 1],
  ['never pauses', 1, 20],
  ['sends nothing more', Number.POSITIVE_INFINITY, 1],
])('a released connection whose client %s ends between two requests', async (_name, pauseMs, requests) => {
  const runtime = createSimulatedClock();
  let isRunning = false;
  const accept = (connection) => ({
    onData() {
      isRunning = true;
      runtime.after(50, () => {
        isRunning = false;
        connection.write('response');
      });
    },
    isIdle: () => !isRunning,
    onClose() {},
  });
  const gate = { runtime, enter: () => accept, onClose() {}, onFault: expect.unreachable };
  let gated: GatedConnection;
  const client = new MemoryConnection((connection) => {
    gated = new GatedConnection(connection, gate);
    return gated;
  });
  const first = client.request('request');
  const isSilent = pauseMs === Number.POSITIVE_INFINITY;
  if (isSilent) await first;
  gated.release();
  await first;
  let answered = 1;
  await (isSilent ? client.receive() : sleep(runtime, pauseMs));
  for (; !client.isClosed; answered++) await client.request('request').then(() => sleep(runtime, pauseMs));
  expect(answered).toBe(requests);
});

test('a released connection whose requests always overlap answers every one that has begun', async () => {
  const runtime = createSimulatedClock();
  const counts = { begun: 0, answered: 0 };
  const isIdle = () => counts.begun === counts.answered;
  const accept = () => ({
    onData() {
      counts.begun++;
      runtime.after(50, () => counts.answered++);
    },
    isIdle,
    suspend: () => waitUntil(runtime, isIdle, { pollMs: 1 }),
    onClose() {},
  });
  const gate = { runtime, enter: () => accept, onClose() {}, onFault: expect.unreachable };
  let gated: GatedConnection;
  const client = new MemoryConnection((connection) => {
    gated = new GatedConnection(connection, gate);
    return gated;
  });
  gated.release();
  for (let ms = 0; ms < RELEASE_MS && !client.isClosed; ms += 5) {
    client.send('request');
    await sleep(runtime, 5);
  }
  expect([client.isClosed, isIdle()]).toEqual([true, true]);
});
