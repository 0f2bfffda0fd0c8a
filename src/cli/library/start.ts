/**
 * `import { start } from 'orrery'`. The server runs in a child process, where the test's fake timers and
 * mocks do not reach it.
 */

import { resolve } from 'node:path';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import type { CostReport } from '../../monitor/index.ts';
import { demandManagement, homeTarget } from '../management-client.ts';
import { ChildServer } from './child-server.ts';
import { InjectedFaults } from './injected-faults.ts';
import type { Orrery, StartOptions } from './types.d.ts';

/** Documented in types.d.ts. */
export async function start(options: StartOptions = {}): Promise<Orrery> {
  const { key = WELL_KNOWN_KEY, ...flags } = options;
  const seed = options.seed === undefined ? undefined : resolve(options.seed);
  const server = new ChildServer(flags, key);
  let ready = await server.ready();
  const { endpoint, management, resourceId, apis, certificate } = ready;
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
    get regions() {
      return ready.regions;
    },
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
    async reset({ account = false } = {}) {
      const { resetToSeed } = await import('../data/seed.ts');
      const settle = options.allowFaults === false ? async () => undefined : quiesce;
      await settle();
      if (account) ready = { ...ready, ...(await server.resetAccount()) };
      await manage('POST', '/report/pause');
      await resetToSeed({ endpoint, key, path: seed }, (home) =>
        settle().then(() => manage('POST', '/homes', home)),
      ).finally(() => manage('POST', '/report/resume'));
      await settle();
    },
    stop: () => server.stop(),
  };
}
