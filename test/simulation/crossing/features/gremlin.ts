import { expect } from 'vitest';
import { createGraph } from '../../../kit/gremlin-client.ts';
import { numberOf } from '../write-ledger.ts';
import type { Feature } from './feature.ts';

/** Vertices come and go around a hub, whose hops are cached and whose properties all regions write. */
export function hops(name: string): Feature {
  const neighbours = (submit, direction) => submit(`g.V('hub').${direction}().id().order()`);
  const onHub =
    (claim, step) =>
    ({ record, submit }) =>
      record(claim, (mark) => submit(`g.V('hub').${step}.id()`, { mark, own: `p${numberOf(mark)}` }));
  return {
    async setUp({ endpoint, submit }) {
      await createGraph(endpoint, name);
      await submit("g.addV().property(id, 'hub').property('pk', 'hub')");
    },
    steps: {
      addProperty: onHub({}, 'property(own, mark)'),
      append: onHub({}, "property(list, 'book', mark)"),
      link: ({ record, submit }) =>
        record({}, (mark) =>
          submit(
            "g.addV().property(id, own).property('pk', own).property('mark', mark).as('new')" +
              ".V('hub').addE('to').to('new').V().sample(2).addE('to').from('new')",
            { mark, own: `${name}${numberOf(mark)}` },
          ),
        ),
      async drop({ record, submit, random }) {
        const marks = await submit("g.V('hub').out().values('mark')");
        if (marks.length < 4) return;
        const removes = random.pick(marks);
        const item = `${name}${numberOf(removes)}`;
        await record({ item, removes, unmarked: 'delete' }, () => submit('g.V(item).drop()', { item }));
        expect(await neighbours(submit, 'out'), 'a hop after a drop').not.toContain(item);
      },
    },
    read: async ({ submit }) => ({
      vertices: await submit('g.V().order()'),
      edges: await submit('g.E().order()'),
    }),
    async finally({ vertices, edges }, { submit }) {
      const ends = edges.flatMap(({ inV, outV }) => [inV, outV]);
      expect(
        vertices.map(({ id }) => id),
        'the ends of edges',
      ).toEqual(expect.arrayContaining(ends));
      for (const [direction, near, far] of [
        ['out', 'outV', 'inV'],
        ['in', 'inV', 'outV'],
      ]) {
        const expected = edges.filter((edge) => edge[near] === 'hub').map((edge) => edge[far]);
        expect(await neighbours(submit, direction), 'a hop').toEqual(expected.sort());
      }
    },
  };
}
