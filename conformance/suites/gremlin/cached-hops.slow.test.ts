import { describe, expect, onTestFinished, test } from 'vitest';
import { processLayouts } from '../../harness/deployment.ts';
import { connect, createGraph, GRAPHSON_2, KEY, submit } from '../../harness/gremlin.mjs';
import { TestedServer } from '../../harness/tested-server.ts';

describe.each(processLayouts('--workers=2'))('hops with %s', (flag) => {
  const server = TestedServer.during({ flags: ['--regions=A', '--key', KEY, flag] });

  test('every connection sees each write, before and after splits', async () => {
    const container = await createGraph(server.endpoint, 'star', '/pk');
    const clients = [1, 2].map(() => connect(server.apis.gremlin, 'star', { mimeType: GRAPHSON_2 }));
    onTestFinished(() => Promise.all(clients.map((client) => client.close())));
    await submit(clients[0], "g.addV().property('id', 'hub').property('pk', 'hub')");
    const names = [];
    const expectNames = async () => {
      for (const client of [...clients, ...clients])
        expect(await submit(client, "g.V('hub').in().values('name').order()")).toEqual(names);
    };
    for (const id of 'abcdefgh') {
      if (id === 'c' || id === 'e') {
        const body = '{"container":"graphs/star"}';
        expect((await fetch(`${server.management}/split`, { method: 'POST', body })).status).toBe(200);
        await expectNames();
      }
      const add = "g.addV().property('id', x).property('pk', x).property('name', x).addE('to').to(V('hub'))";
      await submit(clients[0], add, { x: id });
      names.push(id);
      await expectNames();
      await container.item(id, id).replace({ id, pk: id, name: `${id}!` });
      names[names.length - 1] += '!';
      await expectNames();
    }
  });
});
