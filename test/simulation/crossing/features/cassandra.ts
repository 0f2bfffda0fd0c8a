import { expect } from 'vitest';
import { marksIn, numberOf } from '../write-ledger.ts';
import type { Feature } from './feature.ts';

const table = (columns: string) => ({
  setUp: ({ cql }) => cql(`CREATE TABLE $table (${columns})`),
  read: ({ cql }) => cql('SELECT * FROM $table'),
});

/** Rows come and go in partitions whose slices are read often enough to be cached. */
export function slices(): Feature {
  const slice = (cql, k) => cql(`SELECT * FROM $table WHERE k = ${k} AND c >= 0`);
  return {
    ...table('k int, c int, mark text, PRIMARY KEY (k, c)'),
    steps: {
      async change({ record, cql, random }) {
        const k = random.integer(0, 2);
        await record({}, (mark) =>
          cql(`INSERT INTO $table (k, c, mark) VALUES (${k}, ${numberOf(mark)}, '${mark}')`),
        );
        const rows = await slice(cql, k);
        if (rows.length === 0 || random.chance(0.5)) return;
        const [, c, removes] = random.pick(rows);
        const where = random.pick([`c = ${c}`, `c >= ${c} AND c < ${c + 1}`]);
        await record({ removes, unmarked: 'put' }, () =>
          cql(`DELETE FROM $table WHERE k = ${k} AND ${where}`),
        );
        expect(marksIn(await slice(cql, k)), 'a slice after a delete').not.toContain(removes);
      },
    },
    async finally(rows, { cql }) {
      for (const k of [0, 1, 2])
        expect(await slice(cql, k), 'a slice').toEqual(rows.filter((row) => row[0] === k));
    },
  };
}

/** Regions write the cells of one row. The rows of partition 2 only have to converge. */
export function cells(): Feature {
  const update =
    (claim, assignment) =>
    ({ record, cql }) =>
      record(claim, (mark) =>
        cql(`UPDATE $table SET ${assignment.replace('?', `'${mark}'`)} WHERE k = 1 AND c = 1`),
      );
  const churn = [
    (c, n) => `INSERT INTO $table (k, c, a, l, shared) VALUES (2, ${c}, '${n}', ['${n}'], ${n})`,
    (c, n) => `UPDATE $table SET l = l + ['${n}'] WHERE k = 2 AND c = ${c}`,
    (c, n) => `UPDATE $table USING TTL 2 SET a = '${n}' WHERE k IN (2, 3) AND c = ${c}`,
    (c) => `DELETE FROM $table WHERE k = 2 AND c = ${c}`,
    (c) => `DELETE FROM $table WHERE k = 2 AND c > ${c}`,
  ];
  return {
    ...table('k int, c int, a text, l list<text>, s set<text>, shared int STATIC, PRIMARY KEY (k, c)'),
    steps: {
      set: update({ slot: 'a' }, 'a = ?'),
      append: update({}, 'l = l + [?]'),
      add: update({}, 's = s + {?}'),
      churn: ({ cql, random }) => cql(random.pick(churn)(random.integer(1, 3), random.integer(0, 999))),
    },
  };
}

export function counterColumns(): Feature {
  return {
    ...table('k int PRIMARY KEY, n counter'),
    steps: {
      count: ({ record, cql }) =>
        record({ unmarked: 'put' }, () => cql('UPDATE $table SET n = n + 1 WHERE k = 1')),
    },
    finally([[, n]], _actor, writes) {
      expect(n).toBeGreaterThanOrEqual(writes.filter(({ outcome }) => outcome === 'acknowledged').length);
      expect(n).toBeLessThanOrEqual(writes.length);
    },
  };
}

/** Lightweight transactions. Only a forced failover lets two of them win one row. */
export function claims(): Feature {
  return {
    ...table('k int PRIMARY KEY, owner text'),
    steps: {
      claim: ({ record, cql, round }) =>
        record({ slot: `${round}` }, async (mark) => {
          const [[isApplied]] = await cql(
            `INSERT INTO $table (k, owner) VALUES (${round}, '${mark}') IF NOT EXISTS`,
          );
          return isApplied;
        }),
    },
    finally(_rows, { failoversMs }, writes) {
      const terms = writes
        .filter(({ outcome }) => outcome === 'acknowledged')
        .map(
          ({ slot, atMs }) => `row ${slot} after ${failoversMs.filter((ms) => ms < atMs).length} failovers`,
        );
      expect(terms, 'the winners').toEqual([...new Set(terms)]);
    },
  };
}
