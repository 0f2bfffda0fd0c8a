import { describe, expect, test } from 'vitest';
import type { PartitionKeyDefinition, SearchPolicies } from '../../../src/resource/index.ts';
import { planForClient } from '../../../src/sql/client-plan/client-plan.ts';

const BY_PK: PartitionKeyDefinition = { paths: ['/pk'], kind: 'Hash', version: 2 };
const NO_SEARCH: SearchPolicies = { embeddings: [], defaultLanguage: 'en', textPaths: [] };

type Fault = [code: string | number, where: string | undefined, message: string];

/** What is wrong with a query: for each fault its code, the text that it is about, and its message. */
function faultsOf(query: string): Fault[] {
  try {
    planForClient({ query, parameters: [] }, { partitionKey: BY_PK, search: NO_SEARCH });
  } catch (error) {
    const { errors } = JSON.parse((error as Error).message) as {
      errors: { code: string | number; location?: { start: number; end: number }; message: string }[];
    };
    return errors.map(({ code, location, message }) => [
      code,
      location && query.slice(location.start, location.end),
      message,
    ]);
  }
  throw new Error('the query has no fault');
}

const NO_ORDER = "'ORDER BY' is not supported in subqueries.";
const NO_TOP = "'TOP' is not supported in subqueries.";
const NO_OFFSET = "'OFFSET LIMIT' clause is not supported in subqueries.";
const NESTED = 'Cannot perform an aggregate function on an expression containing an aggregate or a subquery.';
const ONLY_IN_RANK = 'The FullTextScore function is only allowed in the ORDER BY RANK clause.';
const NO_SCORE =
  'The ORDER BY RANK clause must be followed by a VectorDistance and/or a FullTextScore function call.';

const NO_PATH =
  'Unsupported ORDER BY clause. ORDER BY item expression could not be mapped to a document path.';
const NO_INDEXER = "The specified query includes 'member indexer' which is currently not supported.";

function twice(name: string): string {
  return `Object creation error, property name '${name}' specified more than once.`;
}

function outOfRange(option: string, value: number): string {
  return (
    `The '${option}' value ${value} specified in the VectorDistance function is outside the supported range. ` +
    'The value must be between 1 and 100.'
  );
}

function ungrouped(reference: string): string {
  return (
    `Property reference '${reference}' is invalid in the select list because it is not contained in either ` +
    'an aggregate function or the GROUP BY clause.'
  );
}

// As the service's own answers in the tests that its makers publish with their .NET client.
describe('errors have the messages and locations of the service', () => {
  test.each<[query: string, faults: Fault[]]>([
    [
      'SELECT BADFUNC(r.age) FROM r',
      [['SC2005', 'BADFUNC', "'BADFUNC' is not a recognized built-in function name."]],
    ],
    [
      "SELECT * FROM r WHERE STARTSWITH(r.key, 'a', 'b', 'c')",
      [
        [
          'SC2050',
          "STARTSWITH(r.key, 'a', 'b', 'c')",
          'The STARTSWITH function requires 2 to 3 argument(s).',
        ],
      ],
    ],
    [
      'SELECT * FROM r WHERE ARRAY_CONTAINS_ALL(r.a)',
      [
        [
          'SC2050',
          'ARRAY_CONTAINS_ALL(r.a)',
          'The ARRAY_CONTAINS_ALL function requires at least 2 argument(s).',
        ],
      ],
    ],
    ['SELECT * FROM c GROUP BY c.age', [['SC2041', '*', "'SELECT *' is not allowed with GROUP BY."]]],
    ['SELECT VALUE MAX(MIN(r)) FROM r', [['SC2101', 'MAX(MIN(r))', NESTED]]],
    [
      'SELECT c.name, s.score, s.repeat FROM c JOIN s IN c.s GROUP BY c.name',
      [
        ['SC2102', 's.score', ungrouped('s.score')],
        ['SC2102', 's.repeat', ungrouped('s.repeat')],
      ],
    ],
    ['SELECT VALUE r FROM (SELECT TOP 7 VALUE c FROM c) AS r', [['SC2203', 'TOP 7', NO_TOP]]],
    [
      'SELECT VALUE s FROM (SELECT TOP 8 VALUE r FROM (SELECT TOP 9 VALUE c FROM c) AS r) AS s',
      [
        ['SC2203', 'TOP 9', NO_TOP],
        ['SC2203', 'TOP 8', NO_TOP],
      ],
    ],
    [
      'SELECT VALUE r FROM (SELECT TOP 10 VALUE c.n FROM c ORDER BY c.n ASC) AS r',
      [
        ['SC2202', 'ORDER BY c.n ASC', NO_ORDER],
        ['SC2203', 'TOP 10', NO_TOP],
      ],
    ],
    [
      'SELECT VALUE r FROM (SELECT VALUE c FROM c ORDER BY c.n OFFSET 3 LIMIT 11) AS r',
      [
        ['SC2202', 'ORDER BY c.n', NO_ORDER],
        ['SC2204', 'OFFSET 3 LIMIT 11', NO_OFFSET],
      ],
    ],
    ['SELECT VALUE c FROM c ORDER BY DOCUMENTID(c) ASC', [[2206, undefined, NO_PATH]]],
    ['SELECT VALUE c FROM c ORDER BY c.n, c.a * 2', [[2206, undefined, NO_PATH]]],
    ['SELECT VALUE [1, 2, 3][c["x"]] FROM c', [['SC2990', '[1, 2, 3][c["x"]]', NO_INDEXER]]],
    [
      'SELECT VALUE c.a.b[LENGTH(c.k) % 2].d FROM c WHERE x.a = 1',
      [
        ['SC2001', 'x', "Identifier 'x' could not be resolved."],
        ['SC2990', 'c.a.b[LENGTH(c.k) % 2]', NO_INDEXER],
      ],
    ],
    [
      'SELECT VALUE VectorDistance(c.v, [2, 3], true, {"searchListSizeMultiplier": -100}) FROM c',
      [['SC2213', '{"searchListSizeMultiplier": -100}', outOfRange('searchListSizeMultiplier', -100)]],
    ],
    [
      'SELECT c.id FROM c ORDER BY VectorDistance(c.v, [2, 3], true, {quantizedVectorListMultiplier: 101})',
      [['SC2213', '{quantizedVectorListMultiplier: 101}', outOfRange('quantizedVectorListMultiplier', 101)]],
    ],
    [
      'SELECT VALUE tmp FROM c JOIN tmp IN c.stops JOIN tmp IN tmp.ids',
      [
        [
          'SC2021',
          'tmp',
          "The input set name or alias 'tmp' is specified more than once in the FROM clause.",
        ],
      ],
    ],
    [
      'SELECT * FROM c JOIN t IN c.tags WHERE NOPE(1)',
      [
        ['SC2042', '*', "'SELECT *' is only valid with a single input set."],
        ['SC2005', 'NOPE', "'NOPE' is not a recognized built-in function name."],
      ],
    ],
    ['SELECT *', [['SC1021', '*', "Syntax error, 'SELECT *' is not valid if FROM clause is omitted."]]],
    ['SELECT c.id, c.b AS id FROM c', [['SC2022', 'id', twice('id')]]],
    ['SELECT c.a, c["a"] FROM c', [['SC2022', '"a"', twice('a')]]],
    [
      'SELECT TOP 1 c.id FROM c OFFSET 1 LIMIT 2',
      [
        [
          'SC2205',
          'SELECT TOP 1 c.id FROM c OFFSET 1 LIMIT 2',
          'A TOP cannot be used in the same query or subquery as an OFFSET.',
        ],
      ],
    ],
    ['SELECT TOP 4294967296 * FROM c', [['SC2060', '4294967296', countMessage('TOP')]]],
    ['SELECT * FROM c OFFSET 4294967296 LIMIT 1', [['SC2062', '4294967296', tooLarge('OFFSET')]]],
    ['SELECT * FROM c OFFSET 1 LIMIT 4294967296', [['SC2061', '4294967296', tooLarge('LIMIT')]]],
  ])('%s', (query, faults) => {
    expect(faultsOf(query)).toEqual(faults);
  });

  const rank = 'ORDER BY RANK FullTextScore(c.text, "a")';
  const pair = 'FullTextScore(c.text, "a"), FullTextScore(c.text, "b")';
  test.each<[query: string, faults: Fault[]]>([
    [
      'SELECT * FROM c WHERE FullTextScore(c.text, "a") != 1',
      [['SC2240', 'FullTextScore(c.text, "a")', ONLY_IN_RANK]],
    ],
    [
      'SELECT * FROM c WHERE RRF(FullTextScore(c.text, "a"), FullTextScore(c.text, "b")) != 1',
      [
        ['SC2240', 'FullTextScore(c.text, "a")', ONLY_IN_RANK],
        ['SC2240', 'FullTextScore(c.text, "b")', ONLY_IN_RANK],
        ['SC2005', 'RRF', "'RRF' is not a recognized built-in function name."],
      ],
    ],
    [
      `SELECT VALUE r FROM (SELECT TOP 1 VALUE c FROM c) AS r ${rank.replace('c.', 'r.')}`,
      [
        [
          'SC2225',
          '(SELECT TOP 1 VALUE c FROM c)',
          'Subqueries in the FROM clause are not allowed with the ORDER BY RANK clause.',
        ],
        ['SC2203', 'TOP 1', NO_TOP],
      ],
    ],
    [
      'SELECT * FROM c ORDER BY RANK VectorDistance(c.v, [1], false, {searchListSizeMultiplier: 0})',
      [['SC2213', '{searchListSizeMultiplier: 0}', outOfRange('searchListSizeMultiplier', 0)]],
    ],
    [
      'SELECT * FROM c WHERE RRF(1, 2) > 1',
      [['SC2005', 'RRF', "'RRF' is not a recognized built-in function name."]],
    ],
    [
      `SELECT VALUE t FROM c JOIN t IN c.tags ${rank}`,
      [
        ['SC2224', 'c JOIN t IN c.tags', 'The JOIN operator is not allowed with the ORDER BY RANK clause.'],
        [
          'SC2223',
          't IN c.tags',
          'The FROM clause with the IN operator is not allowed with the ORDER BY RANK clause.',
        ],
      ],
    ],
    [
      `SELECT VALUE c FROM (SELECT VALUE c FROM c) AS c ${rank}`,
      [
        [
          'SC2225',
          '(SELECT VALUE c FROM c)',
          'Subqueries in the FROM clause are not allowed with the ORDER BY RANK clause.',
        ],
      ],
    ],
    [
      `SELECT VALUE COUNT(1) FROM (SELECT VALUE c FROM c ${rank}) AS c`,
      [['SC2228', rank, 'The ORDER BY RANK clause is not supported in subqueries.']],
    ],
    [
      'SELECT * FROM c ORDER BY RANK RRF(FullTextScore(c.text, "a"))',
      [['SC2221', 'ORDER BY RANK RRF(FullTextScore(c.text, "a"))', NO_SCORE]],
    ],
    [
      `SELECT * FROM c ORDER BY RANK RRF(${pair}, [2, c.n])`,
      [
        [
          'SC2229',
          `ORDER BY RANK RRF(${pair}, [2, c.n])`,
          expect.stringContaining('array of weights') as string,
        ],
      ],
    ],
  ])('ranks: %s', (query, faults) => {
    expect(faultsOf(query)).toEqual(faults);
  });
});

function countMessage(clause: string): string {
  return `The count value provided for a ${clause} clause must be an integer.`;
}

function tooLarge(clause: string): string {
  return `The ${clause} count value exceeds the maximum allowed value.`;
}
