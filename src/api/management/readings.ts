import type { Monitor, PairLag } from '../../monitor/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Deployment, RegionMetrics } from './deployment.ts';

export interface MetricsSource {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly monitor?: Monitor | undefined;
}

/** The metrics of the regions that answer now, and the lag between all that serve. */
export async function readRegions(
  deployment: Deployment,
): Promise<{ found: RegionMetrics[]; lags: PairLag[] }> {
  const answers = await Promise.all(deployment.regions.map((region) => deployment.metrics(region)));
  const found = answers.filter((one) => one !== undefined);
  return { found, lags: deployment.lags.update(deployment.directory.state, found) };
}
