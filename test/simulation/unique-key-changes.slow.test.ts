import { expect, test } from 'vitest';
import { modelClient } from '../kit/model-client.ts';
import { seeds } from '../kit/properties.ts';
import { RegionDeployment } from '../kit/region-deployment.ts';
import { expectRefusal, haunt } from '../kit/troubles.ts';

/* Unique keys come and go while three regions write colliding values, through cuts, crashes and a split. */

const KEYS = [
  { name: 'tags', paths: [['tags']] },
  { name: 'mail', paths: [['mail']], isSparse: true, where: { kind: 'equals', path: ['on'], value: true } },
];
const VALUES = {
  tags: (item) => [...new Set(item.tags)],
  mail: (item) => (item.on && item.mail !== undefined ? [item.mail] : []),
};

async function act(deployment, region, endMs, acknowledged) {
  const chance = deployment.random.split(`client ${region}`);
  const client = modelClient(deployment, region);
  const draw = () => chance.integer(0, 30);
  const request = async () => {
    if (chance.chance(0.1)) return client.setModel({ uniqueKeys: KEYS.filter(() => chance.chance(0.8)) });
    const n = chance.integer(0, 15);
    const item = { id: `i${n}`, pk: `p${n % 3}`, tags: [draw(), draw()], on: chance.chance(0.7) };
    await client.put({ ...item, mail: chance.chance(0.7) ? draw() % 8 : undefined });
    acknowledged.add(item.id);
  };
  while (deployment.runtime.elapsedMs < endMs) {
    await deployment.runtime.sleep(chance.between(0, 400), 'think');
    deployment.machine(region).schedule(0, 'request', () => void request().catch(expectRefusal));
  }
}

/** The items, which must be the same in every region, by index and by key. */
async function agreedItems(deployment) {
  const scans = deployment.names.flatMap((name) =>
    [{ order: {} }, { filter: { kind: 'defined', path: ['tags'] } }].map(modelClient(deployment, name).items),
  );
  const found = await deployment.until(Promise.all(scans));
  const [first, ...others] = found.map((items) => items.sort((a, b) => a.id.localeCompare(b.id)));
  for (const other of others) expect(other).toEqual(first);
  return first;
}

test.each(seeds(10))('regions converge and lose nothing while unique keys change, seed %i', async (seed) => {
  const deployment = await RegionDeployment.open({ seed, multipleWriteRegions: true });
  const { runtime, directory, names } = deployment;
  const container = () => Object.values(directory.state.containers)[0];
  const acknowledged = new Set();
  const endMs = runtime.elapsedMs + 12_000;
  const split = runtime
    .sleep(4_000, 'split')
    .then(() => directory.execute({ kind: 'beginSplit', containerRid: container().rid, rangeId: '0' }));
  const clients = names.map((name) => act(deployment, name, endMs, acknowledged));
  await deployment.until(Promise.all([...clients, split, haunt(deployment, endMs)]));
  deployment.heal();
  deployment.crash('C');
  deployment.loseStore('C');
  await deployment.start('C');
  await deployment.run(20_000);

  const keys = container().definition.model?.uniqueKeys ?? [];
  const claimsOf = (item) =>
    keys.flatMap(({ name }) => VALUES[name](item).map((value) => `${item.pk} ${name} ${value}`));
  const claims = (await agreedItems(deployment)).flatMap(claimsOf);
  expect(claims).toEqual([...new Set(claims)]);

  await deployment.until(modelClient(deployment, 'A').setModel({ uniqueKeys: [] }));
  await deployment.run(1_000);
  const all = await agreedItems(deployment);
  expect(all.map(({ id }) => id)).toEqual(expect.arrayContaining([...acknowledged]));
  // An item was either visible, or hidden by a visible item that shares a value with it.
  for (const own of all.map(claimsOf))
    expect(own.length === 0 || own.some((claim) => claims.includes(claim))).toBe(true);
  expect(container().partitions).toHaveLength(2);
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});
