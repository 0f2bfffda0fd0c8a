import { expect, onTestFinished, test } from 'vitest';
import { EngineDeployment } from '../../kit/engine-deployment.ts';

const PATH = { database: 'd', container: 'c' };
const ITEM = { path: PATH, partitionKey: ['p'], id: 'i' };
const json = (value) => Buffer.from(JSON.stringify(value));

test('two regions that each delete the entry of what the other shows keep the item', async () => {
  const deployment = await EngineDeployment.open();
  onTestFinished(() => deployment.close());
  await deployment.makeContainer({ conflictResolutionPolicy: { mode: 'Custom' } });
  const [a, b] = deployment.regions;
  let value = 0;
  const acts = {
    put: (region) => region.items.upsert({ ...ITEM, body: json({ id: 'i', pk: 'p', value: ++value }) }),
    own: (region) => set(region, `/of${region.origin}`),
    shared: (region) => set(region, '/shared'),
    pull: (region) => region.pullOne(region === a ? b : a),
  };
  const set = (region, path) =>
    region.items.patch(ITEM, json({ operations: [{ op: 'set', path, value: ++value }] }));
  const shown = async (region) => String((await region.items.read(ITEM)).body);
  const listed = async (region) => (await region.engine.conflicts.list(PATH)).map(({ content }) => content);

  // Patches of two lineages, received one at a time, leave the regions with different winners.
  const story =
    'a put, b pull, b put, a own, b pull, a shared, a pull, a shared, ' +
    'b own, a pull, b pull, a put, b own, b pull, a pull';
  for (const [name, act] of story.split(', ').map((step) => step.split(' '))) {
    deployment.skewMs += 10;
    await acts[act](name === 'a' ? a : b);
  }
  const kept = [await shown(a), await shown(b)];
  expect(await listed(a)).toContain(kept[1]);
  for (const { engine } of [a, b])
    for (const { id } of await engine.conflicts.list(PATH)) await engine.conflicts.delete(PATH, id);

  for (const [to, from] of [
    [a, b],
    [b, a],
    [a, b],
  ])
    await to.pull(from);
  const content = (text) => text.slice(0, text.indexOf(',"_rid"'));
  expect(await shown(a)).toBe(await shown(b));
  expect(kept.map(content)).toContain(content(await shown(a)));
});
