import type { NamedHome, NamedMerge } from '../account/index.ts';
import { awaitConvergence, changeHome, lacksHome } from '../api/management/index.ts';

export type AddHome = (home: NamedHome | NamedMerge) => Promise<void>;

/** Runs `load`, and resolves once all regions have its data. */
export async function loadSeed(
  server: Parameters<typeof changeHome>[0],
  load: (addHome: AddHome) => Promise<void>,
): Promise<void> {
  const { deployment } = server;
  await load(async (home) => {
    if (!lacksHome(server, home)) return;
    // A handover gives up on a region that still loads a large seed.
    await awaitConvergence(server);
    await changeHome(server, home);
  });
  await awaitConvergence(server);
  // The report is about the clients' requests.
  await Promise.all(deployment.regions.map((region) => deployment.costs(region, 'reset')));
}
