import type { DeploymentUnderTest, RegionUnderTest } from '../environment/region-under-test.ts';
import type { Bank } from '../workloads/bank.ts';
import type { Ledger } from './ledger.ts';
import type { Violations } from './violations.ts';

/**
 * Restores the world's backup to its middle and to its end. Each restored region must show what the model
 * says for its writes. The first has no later write; the second has every write that `live` had.
 */
export async function judgeRestores(
  {
    deployment,
    ledger,
    violations,
    bank,
  }: { bank: Bank; deployment: DeploymentUnderTest; ledger: Ledger; violations: Violations },
  live: RegionUnderTest,
): Promise<void> {
  const had = new Map(
    [...live.partitionNumbers()].map((number) => [number, live.partition(number)?.vector.clone()]),
  );
  for (const [name, share] of [
    ['restored to the end', undefined],
    ['restored to the middle', 0.5],
  ] as const) {
    const restored = await deployment.restore?.(name, share);
    if (restored === undefined) return;
    const { region, before, fences } = restored;
    ledger.fence(fences);
    for (const [number, vector] of had) {
      const partition = region.partition(number);
      if (partition === undefined || vector === undefined) continue;
      await ledger.follow({ region: name, origin: region.origin }, partition);
      ledger.judgeState(name, partition, () => undefined);
      if (share === undefined && !partition.vector.coversAll(vector))
        violations.report('I19 acknowledged is durable', `${name} has [${partition.vector}] of [${vector}]`);
      if (ledger.log(name, number).timeMax >= before)
        violations.report('I4 nothing out of thin air, nothing twice', `${name} has a later write`);
    }
    await bank.judgeRestored(name, region);
    await region.close();
  }
}
