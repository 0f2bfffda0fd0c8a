import { expect } from 'vitest';
import { byId } from '../clients.ts';
import { deposit, expectBalanced } from './documents.ts';
import type { Feature } from './feature.ts';

/** Appends and increments under a conflict resolution path. */
export function ranked(name: string): Feature {
  return {
    async setUp({ create, insert }) {
      await create({ conflictResolutionPolicy: { mode: 'LastWriterWins', conflictResolutionPath: '/rank' } });
      await insert(name, { rank: 1, total: 0, book: [] });
    },
    steps: { deposit: ({ record, update }) => record({ item: name }, (mark) => update(name, deposit(mark))) },
    always: expectBalanced,
  };
}

/** Adds a global secondary index, which must end with one row for each item. */
export const withIndex =
  (base: (name: string, api: string) => Feature, key: string) =>
  (name: string, api: string): Feature => {
    const feature = base(name, api);
    const id = `${name}Index`;
    const contentOf = (row) =>
      Object.entries(row)
        .filter(([field]) => field[0] !== '_')
        .sort();
    return {
      ...feature,
      async setUp(actor) {
        await feature.setUp(actor);
        const materializedViewDefinition = { sourceCollectionId: name, definition: 'SELECT * FROM c' };
        await actor.create({
          id,
          partitionKey: { paths: [key], kind: 'Hash', version: 2 },
          materializedViewDefinition,
        });
      },
      async finally(rows, actor, writes) {
        await feature.finally?.(rows, actor, writes);
        const indexed = byId((await actor.all(id)).map((row) => ({ ...row, id: row._id })));
        expect(indexed.map(contentOf), 'the rows of the index').toEqual(rows.map(contentOf));
      },
    };
  };

/** Adds a change feed reader that moves between the regions, and must end with each item's last version. */
export const withFeed =
  (base: (name: string, api: string) => Feature) =>
  (name: string, api: string): Feature => {
    const feature = base(name, api);
    let reader = { start: { kind: 'beginning' }, copy: new Map() };
    const follow = async ({ engine }) => {
      const { start, copy } = reader;
      const page = await engine.items.changes({
        path: { database: 'd', container: name },
        mode: 'latest',
        start,
        isWide: true,
      });
      const items = page.rows.map((row) => JSON.parse(row.toString())).map(({ id, _etag }) => [id, _etag]);
      reader = { start: { kind: 'etag', etag: page.etag }, copy: new Map([...copy, ...items]) };
      return page.isModified;
    };
    return {
      ...feature,
      steps: { ...feature.steps, follow },
      async finally(rows, actor, writes) {
        await feature.finally?.(rows, actor, writes);
        while (await follow(actor));
        expect(reader.copy, 'the copy from the feed').toEqual(
          new Map(rows.map(({ id, _etag }) => [id, _etag])),
        );
      },
    };
  };
