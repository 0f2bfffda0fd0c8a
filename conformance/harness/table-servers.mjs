// Orrery and Azurite side by side, each with a minimal Table client.
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { freePort } from '../../test/kit/ports.mjs';
import { readyLine, startProcess } from './program.mjs';
import { requireProgram } from './requirements.mjs';

/** Returns `send(method, target, body, headers)`, which signs with SharedKeyLite. */
export function tableClient(endpoint, key) {
  return async (method, target, body = '', extra = {}) => {
    const url = new URL(endpoint + target);
    const date = new Date().toUTCString();
    const hmac = createHmac('sha256', Buffer.from(key, 'base64')).update(`${date}\n/orrery${url.pathname}`);
    const headers = {
      authorization: `SharedKeyLite orrery:${hmac.digest('base64')}`,
      accept: 'application/json;odata=minimalmetadata',
      'content-type': 'application/json',
      'x-ms-date': date,
      'x-ms-version': '2019-02-02',
      ...extra,
    };
    const content = typeof body === 'string' ? body : JSON.stringify(body);
    const [response] = await once(request(url, { method, headers }).end(content), 'response');
    return { status: response.statusCode, headers: response.headers, text: await text(response) };
  };
}

/**
 * Starts Azurite beside the server that `startOrrery` returns, runs `work([orrery, azurite])`, each a
 * `{ name, pid, client }`, and stops both servers.
 */
export async function withTableTargets(startOrrery, work) {
  requireProgram('azurite-table', 'npm install --global azurite@3.35.0');
  const orrery = await startOrrery();
  const [, key, endpoint] = /AccountKey=(.*);TableEndpoint=(.*);/.exec(orrery.apis.table);
  const port = await freePort(10);
  const flags = ['--inMemoryPersistence', '--skipApiVersionCheck', '--disableTelemetry', '--silent'];
  const azurite = startProcess(
    ['azurite-table', '--tableHost', '127.0.0.1', '--tablePort', `${port}`, ...flags],
    {
      env: { AZURITE_ACCOUNTS: `orrery:${key}` },
    },
  );
  try {
    await readyLine(azurite, (line) => line.includes('successfully'));
    await work([
      { name: 'Orrery', pid: orrery.pid, client: tableClient(endpoint, key) },
      {
        name: 'Azurite',
        pid: azurite.child.pid,
        client: tableClient(`http://127.0.0.1:${port}/orrery`, key),
      },
    ]);
  } finally {
    azurite.child.kill('SIGKILL');
    await orrery.stop();
  }
}
