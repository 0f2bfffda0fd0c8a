import { expect, test } from 'vitest';
import { connect, makeContainer, makeDatabase, refusal, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [{ sdk }] = SDKS;
const server = TestedServer.during({ flags: ['--regions=A', '--strict'] });

test('a header moves an offer between manual and autoscale, and --strict demands it', async () => {
  const container = await makeContainer(await makeDatabase(connect(sdk, server)), { throughput: 400 });
  const { resource, offer } = await container.readOffer();
  const replace = async (content, header?: string) => {
    const initialHeaders = header && { [`x-ms-cosmos-migrate-offer-to-${header}`]: 'true' };
    return (await offer.replace({ ...resource, content }, { initialHeaders })).resource.content;
  };
  const unnamed = await refusal(replace({ offerAutopilotSettings: { maxThroughput: 4_000 } }));
  expect(unnamed).toMatchObject({ code: 400, message: expect.stringContaining('-to-autopilot') });
  const autoscale = await replace({ offerThroughput: -1 }, 'autopilot');
  expect(autoscale.offerAutopilotSettings).toEqual({ maxThroughput: 1_000 });
  expect(await refusal(replace({ offerThroughput: 1_000 }))).toMatchObject({ code: 400 });
  const manual = await replace({ offerAutopilotSettings: { maxThroughput: -1 } }, 'manual-throughput');
  expect([manual.offerThroughput, manual.offerAutopilotSettings]).toEqual([1_000, undefined]);
});

const lenient = TestedServer.during({ flags: ['--regions=A'] });

test('the policy fields that Orrery would ignore are refused by name, also without --strict', async () => {
  const embedding = { path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'cosine' };
  const more = {
    fullTextPolicy: {
      package: 'nonsense',
      defaultSpec: { language: 'en-US' },
      fullTextPaths: [{ path: '/t' }],
    },
    vectorEmbeddingPolicy: { vectorEmbeddings: [{ ...embedding, embeddingSource: { sourcePaths: ['/t'] } }] },
    indexingPolicy: { vectorIndexes: [{ path: '/v', type: 'diskANN', quantizerType: 'nonsense' }] },
  };
  const { message } = await refusal(makeContainer(await makeDatabase(connect(sdk, lenient)), { more }));
  expect(message.match(/\w+\.[\w.]*\w/g).slice(0, 3)).toEqual([
    'fullTextPolicy.package',
    'vectorEmbeddingPolicy.vectorEmbeddings.embeddingSource',
    'indexingPolicy.vectorIndexes.quantizerType',
  ]);
});

test('an analytical store may not promise to keep what the time to live deletes', async () => {
  const database = await makeDatabase(connect(sdk, lenient));
  const make = (more) => makeContainer(database, { more });
  for (const analyticalStorageTtl of [-1, 61])
    expect((await refusal(make({ defaultTtl: 60, analyticalStorageTtl }))).message).toContain(
      'no analytical',
    );
  await make({ defaultTtl: 60, analyticalStorageTtl: 60 });
  const container = await make({ analyticalStorageTtl: -1 });
  const { resource } = await container.read();
  expect(await refusal(container.replace({ ...resource, defaultTtl: 60 }))).toMatchObject({ code: 400 });
});
