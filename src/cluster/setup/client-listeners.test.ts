import { expect, onTestFinished, test } from 'vitest';
import { loggerOf } from '../../base/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { listenForClients } from './client-listeners.ts';
import { Drain } from './drain.ts';

test('a node that passes its clients on to another region ends each Table connection with its response', async () => {
  const apis = { handle: () => ({ status: 204, headers: [], body: undefined }) };
  const node = { isAway: false, router: { apis: () => apis } };
  const listeners = await listenForClients(
    {
      runtime: createNodeRuntime(),
      logger: loggerOf(() => undefined),
      drain: new Drain(),
      host: '127.0.0.1',
      port: 0,
      apis: [{ api: 'table', port: 0 }],
      tls: {},
      reserved: [],
      trusted: () => '',
    },
    () => node,
  );
  onTestFinished(listeners.close);
  const ask = async () =>
    (await fetch(`http://127.0.0.1:${listeners.apiPorts.table}/orrery/Tables`)).headers.get('connection');
  expect(await ask()).not.toBe('close');
  node.isAway = true;
  expect(await ask()).toBe('close');
});
