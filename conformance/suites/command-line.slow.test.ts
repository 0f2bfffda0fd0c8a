import { readFile } from 'node:fs/promises';
import { Agent, request as httpsRequest } from 'node:https';
import { describe, expect, test } from 'vitest';
import { connect, KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { runCommand, ServerProcess } from '../harness/server-process.ts';
import { send } from '../harness/wire.ts';

describe('the command line', () => {
  test('help and version', async () => {
    const help = await runCommand(['--help']);
    expect(help.code).toBe(0);
    expect(help.stdout).toContain('--isolation none|process');
    expect((await runCommand([])).stdout).toBe(help.stdout);
    expect((await runCommand(['--version'])).stdout).toMatch(/^\d+\.\d+\.\d+$/);
    expect((await runCommand(['dance'])).code).toBe(2);
  });

  test('another key locks out the well-known one', async () => {
    const key = Buffer.from('a key of our own, 32 bytes long!').toString('base64');
    const server = await ServerProcess.start({ flags: ['--regions', 'West US'], env: { ORRERY_KEY: key } });
    const account = { method: 'GET', target: '/' };
    expect((await send(server.endpoint, { ...account, key })).status).toBe(200);
    expect((await send(server.endpoint, { ...account, key: KEY })).status).toBe(401);
    await server.dispose();
  });

  test('a server can be asked from the command line', async () => {
    const server = await ServerProcess.start();
    const { management } = server;
    const status = await runCommand(['status', '--management', management]);
    expect(status).toMatchObject({ code: 0, stdout: expect.stringMatching(/^ready/) });
    const added = await runCommand([
      'fault',
      'add',
      'isolate',
      '--region',
      'West US',
      '--management',
      management,
    ]);
    expect(added).toMatchObject({ code: 0, stdout: expect.stringMatching(/^fault \S+ added$/) });
    const list = await runCommand(['fault', 'list', '--json', '--management', management]);
    expect(list.stdout).toContain('isolate');
    expect((await runCommand(['fault', 'quiesce', '--management', management])).code).toBe(0);
    await server.dispose();
  });
});

describe('HTTPS on the same port', () => {
  test.each(SDKS)('@azure/cosmos $version with the written CA', async ({ sdk }) => {
    const server = await ServerProcess.start();
    const ca = await readFile(server.certificate, 'utf8');
    const endpoint = server.endpoint.replace(/^http:/, 'https:');
    const client = connect(sdk, { endpoint, agent: new Agent({ ca }) as never });
    const container = await makeContainer(await makeDatabase(client));
    await container.items.create({ id: 'secure', pk: 'p' });
    expect((await container.item('secure', 'p').read()).statusCode).toBe(200);
    // The advertised regions must be reachable the way the request came in.
    const { resource } = await client.getDatabaseAccount();
    for (const { databaseAccountEndpoint } of resource?.readableLocations ?? []) {
      expect(databaseAccountEndpoint).toMatch(/^https:/);
    }
    // The same port still answers plain HTTP.
    const plain = await send(server.endpoint.replace(/^https:/, 'http:'), { method: 'GET', target: '/' });
    expect(plain.status).toBe(200);
    await server.dispose();
  });

  test('a client that does not trust the CA refuses', async () => {
    const server = await ServerProcess.start({ flags: ['--regions', 'West US'] });
    const { hostname, port } = new URL(server.endpoint);
    const attempt = new Promise((resolve, reject) => {
      httpsRequest({ hostname, port, path: '/' }, resolve).on('error', reject).end();
    });
    await expect(attempt).rejects.toThrow(/certificate/i);
    await server.dispose();
  });
});
