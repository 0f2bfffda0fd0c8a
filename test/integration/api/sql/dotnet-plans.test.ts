// The .NET client cannot run on every machine, so its query plans are recorded byte for byte. Change the
// record only where the client's source shows that it takes the new form.
import { expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { sqlClient } from '../../../kit/sql-client.ts';

const PLAN_REQUEST = {
  'user-agent': 'cosmos-netstandard-sdk/3.64.0|1|X64',
  'x-ms-cosmos-is-query-plan-request': 'True',
  'x-ms-cosmos-query-version': '1.4',
  'x-ms-cosmos-supported-query-features':
    'Aggregate, Distinct, GroupBy, MultipleOrderBy, MultipleAggregates, OffsetAndLimit, OrderBy, Top, ' +
    'NonValueAggregate, DCount, NonStreamingOrderBy, CountIf, HybridSearch, WeightedRankFusion',
};
const embedding = (path) => ({ path, dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' });
const CONTAINER = {
  vectorEmbeddingPolicy: { vectorEmbeddings: [embedding('/v'), embedding('/w')] },
  fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/t', language: 'en-US' }] },
};
const parameters = Object.entries({ '@f': 'n', '@n': 3, '@v': [1, 0] }).map(([name, value]) => ({
  name,
  value,
}));
const QUERIES = [
  'SELECT * FROM c',
  'SELECT * FROM c WHERE c.pk IN ("a", "b")',
  'SELECT c[@f] FROM c WHERE c[@f] > 1 ORDER BY c.n',
  'SELECT TOP 0 * FROM c',
  'SELECT TOP @n c.id FROM c ORDER BY c.n DESC',
  'SELECT * FROM c ORDER BY c.n OFFSET 2 LIMIT 3',
  'SELECT * FROM c WHERE c.pk = "a" OFFSET 2 LIMIT 3',
  'SELECT DISTINCT VALUE c.n FROM c ORDER BY c.n',
  'SELECT VALUE SUM(c.n) FROM c',
  'SELECT AVG(c.n), MIN(c.n) AS least, COUNTIF(c.n > 1) FROM c',
  'SELECT c.g, COUNT(1) AS n FROM c GROUP BY c.g',
  'SELECT c.g, MAX(c.n) FROM c GROUP BY c.g ORDER BY c.g',
  'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT VALUE c.g FROM c)',
  'SELECT VALUE COUNT(1) FROM (SELECT c.g FROM c GROUP BY c.g) x',
  'SELECT TOP 3 c.id FROM c ORDER BY VectorDistance(c.v, @v)',
  'SELECT TOP 3 c.id FROM c ORDER BY RANK FullTextScore(c.t, "red", "fox")',
  'SELECT TOP 3 c.id FROM c ORDER BY RANK RRF(FullTextScore(c.t, "red"), VectorDistance(c.v, @v), [2, 1])',
  'SELECT TOP 3 c.id FROM c ORDER BY RANK RRF(FullTextScore(c.t, "red"), VectorDistance(c.v, @v), [0.7, -0.3])',
  'SELECT TOP 3 c.id FROM c ORDER BY RANK RRF(VectorDistance(c.v, @v), VectorDistance(c.w, @v))',
];

test('the .NET client gets the recorded query plans', async () => {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer(CONTAINER, 20_000);
  const client = sqlClient(deployment);
  const replies = [];
  for (const query of QUERIES) {
    const { status, text } = await client.query({ query, parameters }, PLAN_REQUEST);
    replies.push(`${query}\n${status} ${text}\n`);
  }
  await deployment.close();
  await expect(replies.join('\n')).toMatchFileSnapshot('dotnet-plans.txt');
});
