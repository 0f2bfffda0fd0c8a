import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import {
  FUNCTION_ALIASES,
  FUNCTION_FAMILIES,
  findFunction,
} from '../../../src/sql/functions/function-table.ts';
import { RANK_FUNCTIONS } from '../../../src/sql/functions/rank-functions.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';
import { KEY_P, sqlClient } from '../../kit/sql-client.ts';

/** The page that names the functions is made from the table. */

const all = FUNCTION_FAMILIES.flatMap((family) => family.functions);

const SQL_PAGE = new URL('../../../docs/apis/sql.md', import.meta.url);

interface Described {
  readonly signature: string;
  readonly about: string;
}

function renderTable(title: string, gives: string, functions: readonly Described[]): string[] {
  return [
    `## ${title}`,
    '',
    `| function | ${gives} |`,
    '|---|---|',
    ...functions.map(({ signature, about }) => `| \`${signature}\` | ${about.replaceAll('|', '\\|')} |`),
    '',
  ];
}

function renderFunctions(): string {
  const families = FUNCTION_FAMILIES.flatMap(({ title, functions }) =>
    renderTable(title, 'returns', functions),
  );
  const aliases = Object.entries(FUNCTION_ALIASES).map(([alias, name]) => `| \`${alias}\` | \`${name}\` |`);
  return [
    '# SQL functions',
    '',
    'Look up a built-in function of the NoSQL API here, such as those of ' +
      '`SELECT UPPER(c.name) FROM c WHERE ARRAY_LENGTH(c.tags) > 1`.',
    '',
    'Names are case-insensitive. Arguments in brackets are optional, and `...` stands for any number more.',
    'An undefined argument, or one of the wrong type, makes the result undefined unless the table says otherwise;',
    'type checks return `false`. A wrong number of arguments is error SC2050, and an unknown function SC2005.',
    '',
    'String lengths and positions count UTF-16 code units. Most emoji have two, so `LEFT` can cut one in half.',
    'The cases in `test/semantics` define the edge cases. [SQL queries](../apis/sql.md) describes the language.',
    '',
    'This page is generated from `src/sql/functions`: `npx vitest run sql/reference -u` regenerates it.',
    '',
    ...families,
    ...renderTable('Scores of `ORDER BY RANK`', 'ranks first', RANK_FUNCTIONS),
    '## Other names',
    '',
    '| name | is |',
    '|---|---|',
    ...aliases,
    '',
  ].join('\n');
}

test('docs/reference/sql-functions.md has the functions of the table', async () => {
  await expect(renderFunctions()).toMatchFileSnapshot('../../../docs/reference/sql-functions.md');
});

test('each query of docs/apis/sql.md has the result that it shows', async () => {
  const page = readFileSync(SQL_PAGE, 'utf8');
  const deployment = await EngineDeployment.open();
  onTestFinished(() => deployment.close());
  await deployment.makeContainer();
  const client = sqlClient(deployment);
  for (const item of JSON.parse(/```json orders\.json\n(.*?)```/s.exec(page)[1])) await client.upsert(item);
  const queries = [...page.matchAll(/^```sql\n(.*?)^```/gms)].flatMap(([, block]) => block.split('\n\n'));
  expect(queries.length).toBeGreaterThan(12);
  for (const [query, result] of queries.map((example) => example.split('\n--> ')))
    expect.soft(await client.rows(query, 100, KEY_P), query).toEqual(JSON.parse(result));
});

test('no name stands for two functions', () => {
  const names = [...all.map(({ name }) => name), ...Object.keys(FUNCTION_ALIASES)];
  expect(new Set(names).size).toBe(names.length);
  for (const name of names) expect(findFunction(name.toLowerCase())).toBeDefined();
});

test('families are sorted by name', () => {
  for (const { functions } of FUNCTION_FAMILIES) {
    const names = functions.map(({ name }) => name);
    expect(names).toEqual([...names].sort());
  }
});
