import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { answerOf, parseRecording } from '../../../kit/cql-answers.mjs';
import { signIn } from '../../../kit/cql-client.ts';

test('Orrery gives the answers that were recorded from Apache Cassandra', async () => {
  const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
  const connection = await regions.until(signIn(endpoint('A')));
  const recording = parseRecording(readFileSync(new URL('recorded-answers.txt', import.meta.url), 'utf8'));
  expect(recording).not.toEqual([]);
  for (const { statement, text } of recording) {
    const answer = await regions.until(answerOf((frame) => connection.request(frame), statement));
    expect.soft(answer.text, `${statement}\n${answer.message ?? ''}`).toBe(text);
  }
  await regions.close();
  expect(regions.failures).toEqual([]);
});
