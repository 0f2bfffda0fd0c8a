/**
 * `import { start } from 'orrery'`. The server runs in a child process, where the test's fake timers and
 * mocks do not reach it.
 */

import type { ChildProcess } from 'node:child_process';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { environment, flagOf, WELL_KNOWN_KEY } from '../../config/index.ts';
import type { CostReport } from '../../monitor/index.ts';
import { demandManagement, homeTarget } from '../management-client.ts';
import { CommandError } from '../terminal.ts';
import { InjectedFaults } from './injected-faults.ts';
import type { Orrery, StartOptions } from './types.d.ts';

type Ready = Pick<Orrery, 'endpoint' | 'management' | 'resourceId' | 'apis' | 'regions' | 'certificate'>;

/** Documented in types.d.ts. */
export async function start(options: StartOptions = {}): Promise<Orrery> {
  const { key = WELL_KNOWN_KEY, ...flags } = options;
  const seed = options.seed === undefined ? undefined : resolve(options.seed);
  const child = spawnServer(flags, key);
  const closed = new Promise((done) => child.once('close', done));
  const { endpoint, management, resourceId, apis, regions, certificate } = withKey(
    await readyLine(child),
    key,
  );
  const target = { base: new URL(management).origin, key };
  const manage = (method: string, path: string, body?: unknown) =>
    demandManagement(target, method, path, body);
  const onRegion = (path: string) => async (region: string) => void (await manage('POST', path, { region }));
  const faults = new InjectedFaults(target);
  const quiesce = (body?: object) => faults.quiesce(body);
  return {
    endpoint,
    key,
    connectionString: `AccountEndpoint=${endpoint};AccountKey=${key};`,
    apis,
    regions,
    management,
    resourceId,
    certificate,
    quiesce,
    fault: (fault) => faults.add(fault),
    killRegion: onRegion('/faults/kill'),
    startRegion: onRegion('/faults/start'),
    failover: onRegion('/regions/failover'),
    async report({ reset = false } = {}) {
      const report = (await manage('GET', '/report')) as CostReport;
      if (reset) await manage('DELETE', '/report');
      return report;
    },
    async setHome(path, home) {
      const choice = typeof home === 'object' && home !== null ? home : { region: home };
      await manage('POST', '/homes', { ...homeTarget(path), ...choice });
    },
    async reset() {
      const { resetToSeed } = await import('../data/seed.ts');
      const settle = options.allowFaults === false ? async () => undefined : quiesce;
      await settle();
      await manage('POST', '/report/pause');
      await resetToSeed({ endpoint, key, path: seed }, (home) =>
        settle().then(() => manage('POST', '/homes', home)),
      ).finally(() => manage('POST', '/report/resume'));
      await settle();
    },
    async stop() {
      child.stdin?.end();
      await closed;
    },
  };
}

function spawnServer(options: StartOptions, key: string): ChildProcess {
  const { port = 0, ephemeral = options.data === undefined } = options;
  const flags = Object.entries({ ...options, port, ephemeral, json: undefined })
    .filter(([, value]) => value !== undefined && String(value) !== '')
    .map(([name, value]) => `${flagOf(name)}=${value}`);
  // Variables meant for a development server must not point a test at that server's ports or data.
  const inherited = Object.entries(environment()).filter(([name]) => !name.startsWith('ORRERY_'));
  // The launcher lies beside this file's bundle.
  const launcher = createRequire(import.meta.url)('./server-launcher.cjs');
  return launcher.spawnServer(
    ['start', ...flags, '--json'],
    { ...Object.fromEntries(inherited), ORRERY_KEY: key },
    'pipe',
  );
}

function readyLine(child: ChildProcess): Promise<string> {
  return new Promise((done, reject) => {
    const problems: string[] = [];
    createInterface(child.stdout as Readable).once('line', done);
    createInterface(child.stderr as Readable).on('line', (line) => {
      if (line.startsWith('{"event":"refused"')) problems.push(...JSON.parse(line).problems);
      else process.stderr.write(`${line}\n`);
    });
    child.once('error', reject);
    child.once('close', (code, signal) => {
      reject(new CommandError(`orrery: ${problems.join('; ') || `the server ended with ${signal ?? code}`}`));
    });
  });
}

/** The ready line has `<key>` in place of a key of the user's own. */
function withKey(line: string, key: string): Ready {
  return JSON.parse(line.replaceAll(':<key>@', `:${encodeURIComponent(key)}@`).replaceAll('<key>', key));
}
