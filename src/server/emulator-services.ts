/** Imitates two extras of Microsoft's emulator: its health port, and the file that holds its certificate. */
import { tmpdir } from 'node:os';
import { jsonResponse } from '../api/protocol/index.ts';
import type { Logger } from '../base/index.ts';
import type { EmulatorOptions } from '../config/index.ts';
import {
  createNodeDisk,
  type HttpHandler,
  type HttpListener,
  listenHttp,
  replaceFile,
} from '../runtime/index.ts';

const PROBE = /^\/(alive|ready|status|health)\/?(\?|$)/;
/** Below the temporary folder. Testcontainers for Python copies the certificate from there. */
const CERTIFICATE_FOLDER = 'cosmos/appdata/.system/profiles/Client/AppData/Local/CosmosDBEmulator';

/** Call it once the server is ready: until then, the emulator's health port refuses connections too. */
export async function openEmulatorServices(
  options: EmulatorOptions,
  trusted: string,
  logger: Logger,
): Promise<HttpListener | undefined> {
  await writeCertificate(trusted).catch((error: Error) =>
    logger.warn(`the certificate was not written for Testcontainers: ${error.message}`),
  );
  const { port, isRequired } = options.health;
  const listening = listenHttp({ host: options.start.host, port, bodyBytesMax: 0, handler: probes(options) });
  return listening.catch((error: Error) => {
    if (isRequired) throw error;
    logger.warn(`the health probes have no port: ${error.message}; choose one with --health-port`);
    return undefined;
  });
}

async function writeCertificate(trusted: string): Promise<void> {
  const disk = createNodeDisk();
  const folder = `${tmpdir()}/${CERTIFICATE_FOLDER}`;
  await disk.makeDirectory(folder);
  await replaceFile(disk, `${folder}/emulator.pem`, trusted, 'all');
}

/** A server that fails ends its process, so the answer never changes. `postgres` stands for the storage. */
function probes({ protocol, hasExplorer }: EmulatorOptions): HttpHandler {
  const checks = { explorer: hasExplorer ? 'healthy' : 'disabled', gateway: 'healthy', postgres: 'healthy' };
  const healthy = jsonResponse({
    alive: true,
    checks,
    overall: true,
    protocol,
    ready: true,
    status: 'healthy',
  });
  const unknown = jsonResponse(
    { code: 'NotFound', message: 'This port has /alive, /ready and /status.' },
    404,
  );
  return ({ target }) => (PROBE.test(target) ? healthy : unknown);
}
