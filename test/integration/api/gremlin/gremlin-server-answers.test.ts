// `npm run test:external gremlin-server -- --record` writes the answers.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { answerOf } from '../../../../conformance/external/gremlin-server/answers.mjs';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';

const RECORDED = JSON.parse(readFileSync(new URL('gremlin-server-answers.json', import.meta.url), 'utf8'));

const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });

test("results, their types and errors equal Gremlin Server's", async () => {
  const { resources } = endpoint('A').engine;
  const partitionKey = { paths: ['/_partitionKey'], systemKey: true };
  await regions.until(resources.createDatabase({ id: 'db' }, undefined));
  await regions.until(resources.createContainer('db', { id: 'graph', partitionKey }, undefined));
  const connection = endpoint('A').connect();
  const sasl = btoa(`\0/dbs/db/colls/graph\0${KEYS.primary}`);
  const answers = [];
  for (const [script] of RECORDED)
    answers.push([script, (await regions.until(answerOf(connection, script, sasl))).text]);
  expect(answers).toEqual(RECORDED);
  await regions.close();
  expect(regions.failures).toEqual([]);
});
