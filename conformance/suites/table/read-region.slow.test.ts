import { TableClient } from '@azure/data-tables';
import { describe, expect, test } from 'vitest';
import { processLayouts } from '../../harness/deployment.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const OPTIONS = { allowInsecureConnection: true, retryOptions: { maxRetries: 0 } };

describe.each(processLayouts('--isolation=none', '--isolation=process', '--workers=2'))(
  'a read region with %s',
  (flag) => {
    const server = TestedServer.during({ flags: ['--regions=A,B', '--write=single', flag] });

    // Consecutive tables go to different shards.
    test.each(['first', 'second'])(
      'forwards the writes to the %s table, and shows them at once',
      async (name) => {
        const [a, b] = server.regions.map(({ apis }) =>
          TableClient.fromConnectionString(apis.table, name, OPTIONS),
        );
        const one = { partitionKey: 'p', rowKey: 'r' };
        await b.createTable();
        const { etag } = await b.createEntity({ ...one, v: 1 });
        for (const table of [b, a]) expect(await table.getEntity('p', 'r')).toMatchObject({ etag, v: 1 });
        await expect(b.createEntity(one)).rejects.toMatchObject({ statusCode: 409 });
        await Promise.all([b, a, b, b].map((table, n) => table.upsertEntity({ ...one, [`m${n}`]: n })));
        await expect(b.updateEntity(one, 'Replace', { etag })).rejects.toMatchObject({ statusCode: 412 });
        await b.submitTransaction([
          ['update', { ...one, v: 2 }],
          ['create', { ...one, rowKey: 's' }],
        ]);
        expect(await b.getEntity('p', 'r')).toMatchObject({ v: 2, m0: 0, m1: 1, m2: 2, m3: 3 });
        await b.deleteEntity('p', 's');
        await expect(b.getEntity('p', 's')).rejects.toMatchObject({ statusCode: 404 });
        await b.deleteTable();
        await expect(b.getEntity('p', 'r')).rejects.toMatchObject({ statusCode: 404 });
      },
    );
  },
);
