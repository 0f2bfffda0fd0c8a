// Orrery and Azurite side by side, each with a minimal Table client.
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { startOrreryWithApis } from './api-bench.mjs';
import { freePorts } from './servers.mjs';

/** Returns `send(method, target, body, headers)`, which signs with SharedKeyLite. */
function tableClient(endpoint, key) {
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

async function startAzurite(port, key) {
  const flags = ['--inMemoryPersistence', '--skipApiVersionCheck', '--disableTelemetry', '--silent'];
  const child = spawn('azurite-table', ['--tableHost', '127.0.0.1', '--tablePort', String(port), ...flags], {
    env: { ...process.env, AZURITE_ACCOUNTS: `orrery:${key}` },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  child.on('error', () => undefined);
  if (child.pid === undefined) return undefined;
  for await (const line of createInterface(child.stdout)) if (line.includes('successfully')) return child;
  throw new Error('Azurite ended before it was ready');
}

/** Runs `work([orrery, azurite])`, each a `{ name, pid, client }`, and stops both servers. */
export async function withTableTargets(work) {
  const orrery = await startOrreryWithApis();
  let azurite;
  try {
    const [, key, endpoint] = /AccountKey=(.*);TableEndpoint=(.*);/.exec(orrery.apis.table);
    const port = await freePorts();
    azurite = await startAzurite(port, key);
    if (azurite === undefined) {
      process.stderr.write('azurite-table is not on PATH: npm install --global azurite@3.35.0\n');
      process.exitCode = 1;
      return;
    }
    await work([
      { name: 'Orrery', pid: orrery.pid, client: tableClient(endpoint, key) },
      { name: 'Azurite', pid: azurite.pid, client: tableClient(`http://127.0.0.1:${port}/orrery`, key) },
    ]);
  } finally {
    azurite?.kill('SIGKILL');
    await orrery.dispose();
  }
}
