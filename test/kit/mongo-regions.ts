/** For a test file: three simulated write regions with the MongoDB API, emptied after each test. */
import { afterAll, afterEach, expect, vi } from 'vitest';
import { openApiDeployment } from './api-deployment.ts';
import { connectMongo } from './mongo-client.ts';

export async function openMongoRegions(options: Parameters<typeof openApiDeployment>[1] = {}) {
  vi.setConfig({ testTimeout: 120_000 });
  const deployment = await openApiDeployment('mongo', options);
  const { regions, endpoint } = deployment;
  /** `start` sends a command and lets no time pass. */
  const connect = async (name: string) => {
    const client = await regions.until(connectMongo(endpoint(name)));
    const run = (command: object) => regions.until(client.run(command));
    const rows = async (command: object) => (await run(command)).cursor.firstBatch;
    return {
      start: client.run,
      run,
      rows,
      find: (collection: string, more = {}) => regions.until(client.find(collection, more)),
      aggregate: (aggregate: string, pipeline: object[], more = {}) =>
        rows({ aggregate, pipeline, cursor: {}, ...more }),
    };
  };
  const first = await connect('A');
  afterEach(async () => {
    vi.restoreAllMocks();
    regions.heal();
    await regions.run(2000);
    for (const $db of ['mongo', 'other']) await first.run({ dropDatabase: 1, $db });
    expect(regions.failures.splice(0)).toEqual([]);
  });
  afterAll(() => regions.close());
  return { ...deployment, ...first, connect };
}

export const idsOf = (documents: { _id: unknown }[]) => documents.map(({ _id }) => _id);
export const withIds = (...ids: unknown[]) => ids.map((_id) => ({ _id }));
