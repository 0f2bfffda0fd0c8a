import { makeProductDeployment } from '../environment/product-deployment.ts';
import { simulate } from '../environment/simulation.ts';
import { SCALES } from '../workloads/swarm.ts';
import type { SeedOrder, SeedReport } from './seed-workers.ts';

/* A process that plays the seeds which its parent names, one after the other: see seed-workers.ts. */

async function report({ seed, scale, isTwice }: SeedOrder): Promise<SeedReport> {
  const play = () => simulate({ seed, scale: SCALES[scale], makeDeployment: makeProductDeployment });
  const { violations, digest, counts, simulatedMs } = await play();
  const isSame = !isTwice || (await play()).digest === digest;
  return {
    seed,
    digest,
    violations: isSame ? violations : [{ invariant: 'one seed, one story', message: '', atMs: 0 }],
    counts: [...counts, ['simulated seconds', Math.round(simulatedMs / 1000)]],
  };
}

// A terminal interrupts everybody: the parent gives no more seeds, and this one is played to its end.
process.on('SIGINT', () => undefined);
process.on('message', (order: SeedOrder) => {
  void report(order).then((one) => process.send?.(one));
});
