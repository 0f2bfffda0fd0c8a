import { afterEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import type { DatabaseError } from '../../../src/errors/index.ts';
import type { ScriptResourceKind } from '../../../src/resource/index.ts';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

const WRITING = `function () { __.upsertDocument(__.getSelfLink(), { id: 'i', pk: 'p', value: 'script' }); }`;
const READING = `function () { __.readDocument(__.getAltLink() + '/docs/none', function () {}); }`;
const CALLING = `function () {
  __.queryDocuments(__.getSelfLink(), 'SELECT VALUE udf.same(c.id) FROM c', function (error) {
    if (error) throw error;
    __.upsertDocument(__.getSelfLink(), { id: 'called', pk: 'p', value: true });
  });
}`;

let deployment: RegionDeployment;

afterEach(async () => {
  expect(deployment.failures).toEqual([]);
  await deployment.close();
});

const teach = (kind: ScriptResourceKind, id: string, body: string, more: JsonObject = {}) =>
  deployment.until(deployment.region('A').engine.scripts.create({ ...PATH, kind }, { id, body, ...more }));

async function begin(body: string, options: RegionDeploymentOptions): Promise<void> {
  deployment = await RegionDeployment.open(options);
  await teach('storedProcedure', 'p', body);
  await teach('userDefinedFunction', 'same', 'function (value) { return value; }');
}

/** The code of the failure; undefined when there is none. */
const failureOf = (answering: Promise<unknown>) =>
  deployment.until(
    answering.then(
      () => undefined,
      (error: DatabaseError) => error.code,
    ),
  );

function execute(): Promise<unknown> {
  const execution = { path: PATH, id: 'p', partitionKey: ['p'], arguments: [], isLogging: false };
  return failureOf(deployment.region('A').engine.scripts.execute(execution));
}

async function valueLater(id: string): Promise<unknown> {
  await deployment.run(20_000);
  return deployment.until(deployment.read('A', id));
}

describe('a script whose request has timed out', () => {
  test.each<[string, RegionDeploymentOptions]>([
    ['it waited for a thread', { threadWaitMs: () => 6_000 }],
    ['requests have less time than scripts', { scriptCallMs: 2_000, operationTimeoutMs: 1_000 }],
  ])('writes nothing when %s', async (_, options) => {
    await begin(WRITING, options);
    expect(await execute()).toMatch(/Timeout$/);
    await deployment.until(deployment.write('A', 'i', 'acknowledged'));
    expect(await valueLater('i')).toBe('acknowledged');
  });

  test('writes nothing when it is one of several triggers, each of which is quick enough', async () => {
    await begin(WRITING, { scriptCallMs: 3_000 });
    await teach('trigger', 't', READING, { triggerType: 'Pre', triggerOperation: 'All' });
    const body = Buffer.from(JSON.stringify({ id: 'i', pk: 'p', value: 'triggered' }));
    const triggers = { pre: ['t', 't'], post: [] };
    const writing = deployment.items('A').upsert({ path: PATH, partitionKey: ['p'], body, triggers });
    expect(await failureOf(writing)).toMatch(/Timeout$/);
    expect(await valueLater('i')).toBeUndefined();
  });
});

describe('the error of a timeout', () => {
  test.each([
    [5_000, 4_900],
    [1_000, 950],
    [30_000, 5_100],
  ])('is ScriptTimeout when the script used up a limit of %i ms', async (operationTimeoutMs, callMs) => {
    await begin(WRITING, { scriptCallMs: callMs, operationTimeoutMs });
    expect(await execute()).toBe('ScriptTimeout');
    expect(await valueLater('i')).toBeUndefined();
  });

  test.each(['procedure', 'function'])('is RequestTimeout when the %s waited for a thread', async (slow) => {
    await begin(CALLING, { threadWaitMs: (kind) => (kind === slow ? 4_900 : 0) });
    await deployment.until(deployment.write('A', 'i', 'a'));
    expect(await execute()).toBe('RequestTimeout');
    expect(await valueLater('called')).toBeUndefined();
  });

  test('is RequestTimeout when a function of a query waited for a thread', async () => {
    await begin(CALLING, { threadWaitMs: () => 4_900 });
    await deployment.until(deployment.write('A', 'i', 'a'));
    const spec = { query: 'SELECT VALUE udf.same(c.id) FROM c', parameters: [] };
    const asking = deployment.items('A').query({ path: PATH, spec, itemCountMax: 10 });
    expect(await failureOf(asking)).toBe('RequestTimeout');
  });
});

test.each(['procedure', 'function'])('a merge does not count as failed while its %s waits', async (slow) => {
  let isCrowded = true;
  await begin(CALLING, {
    multipleWriteRegions: true,
    container: { conflictResolutionPolicy: { mode: 'Custom', conflictResolutionProcedure: 'p' } },
    threadWaitMs: (kind) => (isCrowded && kind === slow ? 6_000 : 0),
  });
  await deployment.until(Promise.all([deployment.write('A', 'i', 'a'), deployment.write('B', 'i', 'b')]));
  await deployment.run(30_000);
  isCrowded = false;
  expect(await valueLater('called')).toBe(true);
  expect(await deployment.until(deployment.region('A').engine.conflicts.list(PATH))).toEqual([]);
});
