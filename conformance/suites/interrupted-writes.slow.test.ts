import { expect, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { startOnFixedPorts } from '../harness/restartable-server.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { sendTo } from '../harness/wire.ts';

test.each(processLayouts({ more: [] }, { more: ['--isolation', 'process'] }))(
  'a default client repeats no increment that a killed region had applied $more',
  async ({ more }) => {
    const { server } = await startOnFixedPorts(more);
    const faults = new FaultClient(server.management);
    const { name, endpoint } = server.region(0);
    const container = await makeContainer(await makeDatabase(connect(SDKS[0].sdk, { endpoint })));
    await container.items.create({ id: 'counter', pk: 'p', n: 0 });
    await faults.quiesce();
    const tally = { acknowledged: 0, unknown: 0 };

    for (let round = 0; round < 2; round++) {
      // A client that has left the region would not come back to it in time.
      const item = connect(SDKS[0].sdk, { endpoint })
        .database(container.database.id)
        .container(container.id)
        .item('counter', 'p');
      let isOver = false;
      const loops = Array.from({ length: 12 }, async () => {
        while (!isOver) {
          const patch = item.patch([{ op: 'incr', path: '/n', value: 1 }]);
          tally[await patch.then(() => 'acknowledged').catch(() => 'unknown')]++;
        }
      });
      const goal = tally.acknowledged + 50;
      await expect.poll(() => tally.acknowledged).toBeGreaterThan(goal);
      await faults.kill(name);
      const refused = await sendTo(endpoint, 'POST /dbs/d/colls/c/docs', { id: '1' }).catch(() => undefined);
      if (more.length === 0)
        expect([refused?.status, refused?.headers['x-ms-substatus']]).toEqual([503, '1022']);
      await faults.start(name);
      isOver = true;
      await Promise.all(loops);
    }

    await faults.quiesce();
    const { n } = (await container.item('counter', 'p').read()).resource;
    expect(n).toBeGreaterThanOrEqual(tally.acknowledged);
    expect(n).toBeLessThanOrEqual(tally.acknowledged + tally.unknown);
  },
);
