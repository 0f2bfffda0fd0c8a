import { afterEach, describe, expect, test } from 'vitest';
import type { FeedResult, Items } from '../../../src/engine/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

/** The consistency checks of levels.slow.test.ts, applied to paged reads. */

const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;

type Scope = { readonly path: typeof PATH; readonly sessionToken?: string };

const FEEDS: Readonly<Record<string, (items: Items, scope: Scope) => Promise<FeedResult>>> = {
  'a query': (items, scope) => items.query({ ...scope, spec: { query: 'SELECT * FROM c', parameters: [] } }),
  'a query of one partition key, by the index': (items, scope) => {
    const spec = { query: 'SELECT * FROM c WHERE c["value"] > 0', parameters: [] };
    return items.query({ ...scope, partitionKey: ['p'], spec });
  },
  'a list': (items, scope) => items.list(scope),
  'a change feed': (items, scope) =>
    items.changes({ ...scope, partitionKey: ['p'], mode: 'latest', start: { kind: 'beginning' } }),
};

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

describe.each(Object.entries(FEEDS))('%s', (_, feed) => {
  async function ids(region: string, context: { readonly sessionToken?: string } = {}): Promise<string[]> {
    const { rows } = await feed(deployment.items(region), { path: PATH, ...context });
    return rows.map((row) => (JSON.parse(String(row)) as { id: string }).id).sort();
  }

  test('at Strong shows no write before every region has it', async () => {
    deployment = await RegionDeployment.open({ consistency: STRONG });
    deployment.cut('A', 'C');
    const writing = deployment.write('A', 'x', 1);
    await deployment.run(500);
    const seen: string[][] = [];
    for (const region of ['A', 'B']) void ids(region).then((found) => seen.push(found));
    await deployment.run(200);
    expect(seen).toEqual([]);
    expect(await deployment.until(ids('C'))).toEqual([]);
    await deployment.until(writing);
    await deployment.run(500);
    expect(seen).toEqual([['x'], ['x']]);
  });

  test('at Strong shows acknowledged writes, forwarding if needed, or is refused', async () => {
    deployment = await RegionDeployment.open({ consistency: STRONG });
    deployment.cut('A', 'C');
    await deployment.until(deployment.write('A', 'x', 1));
    expect(await deployment.until(ids('C'))).toEqual(['x']);
    deployment.isolate('C');
    await deployment.until(deployment.write('A', 'y', 1));
    expect(await deployment.refusal(ids('C'))).toBe('ServiceUnavailable');
  });

  test.each([false, true])('at BoundedStaleness is never older than T (all write: %s)', async (all) => {
    const consistency = { ...STRONG, level: 'BoundedStaleness', stalenessSeconds: 10 } as const;
    deployment = await RegionDeployment.open({ consistency, multipleWriteRegions: all });
    deployment.isolate('C');
    await deployment.until(deployment.write('A', 'x', 1));
    expect(await deployment.until(ids('C'))).toEqual([]);
    await deployment.run(10_000);
    expect(await deployment.refusal(ids('C'))).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(10_000);
    expect(await deployment.until(ids('C'))).toEqual(['x']);
  });

  test('at Session shows what its token names, or is refused', async () => {
    deployment = await RegionDeployment.open({ multipleWriteRegions: true, link: { delayMs: 200 } });
    const first = await deployment.until(deployment.write('A', 'x', 1));
    expect(await deployment.until(ids('C'))).toEqual([]);
    expect(await deployment.until(ids('C', { sessionToken: first.sessionToken }))).toEqual(['x']);
    deployment.isolate('C');
    const { sessionToken } = await deployment.until(deployment.write('A', 'y', 1));
    expect(await deployment.refusal(ids('C', { sessionToken }))).toBe('ReadSessionNotAvailable');
  });
});
