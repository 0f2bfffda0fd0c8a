// The connection string that `orrery start` prints for .NET, used as Microsoft.Azure.Cosmos 3.64.0 uses it.
import { get } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { welcomeLines } from '../../../src/cli/welcome.ts';
import { WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { ADDRESS_REQUESTS, connectDirect, RECORDED_AT_MS, STEPS } from '../../kit/direct-client.ts';
import { scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();

test('the string leads a client that trusts no certificate to its items in direct mode', async () => {
  // The recorded requests are signed with their date, and with the default key.
  vi.useFakeTimers({ toFake: ['Date'], now: RECORDED_AT_MS, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const server = await serve('--data', folder(), '--regions', 'A', '--write', 'single');
  await server.client.makeContainer('d', 'c', 400);
  const printed = welcomeLines(server, { key: WELL_KNOWN_KEY }).find((line) => line.includes('.NET string'));
  const pairs = [...printed.matchAll(/(\w+)=([^;]*);/g)].map((match) => match.slice(1));
  // These are the names that the client's CosmosClientOptions reads.
  const { AccountEndpoint, ...settings } = Object.fromEntries(pairs);
  expect(settings).toEqual({ AccountKey: WELL_KNOWN_KEY, DisableServerCertificateValidation: 'True' });

  const { hostname, port } = new URL(AccountEndpoint);
  const { target: path, date, authorization } = ADDRESS_REQUESTS[1];
  const headers = { 'x-ms-date': date, authorization };
  const response = await new Promise((resolve) => {
    get({ hostname, port, path, headers, agent: false }, resolve);
  });
  const [{ physcialUri }] = JSON.parse((await response.toArray()).join('')).Addresss;
  const line = connectDirect(physcialUri, undefined);
  onTestFinished(() => void line.socket.destroy());
  const answers = await line.play(STEPS.items.slice(0, 2));
  expect(answers.map(({ status }) => status)).toEqual([201, 200]);
});
