import type { Database } from '@azure/cosmos';
import { beforeAll, describe, expect, test } from 'vitest';
import { connect, makeContainer, makeDatabase, refusal, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [{ sdk }] = SDKS;
const TEXTS = ['red bicycle', 'the blue bicycles', 'a new red car', 'cycle of life'];
const server = TestedServer.shared();
let database: Database;

beforeAll(async () => {
  database = await makeDatabase(connect(sdk, server));
});

describe.each([true, false])('with a full-text index: %s', (isIndexed) => {
  const policies = (fullTextPolicy) => ({
    fullTextPolicy: { fullTextPaths: [{ path: '/t' }], ...fullTextPolicy },
    indexingPolicy: { includedPaths: [{ path: '/*' }], fullTextIndexes: isIndexed ? [{ path: '/t' }] : [] },
  });
  async function filled(fullTextPolicy) {
    const container = await makeContainer(database, { more: policies(fullTextPolicy) });
    for (const [at, t] of TEXTS.entries()) await container.items.create({ id: `${at}`, pk: 'p', t });
    const find = async (condition: string, value = null) => {
      const query = `SELECT VALUE c.id FROM c WHERE ${condition}`;
      const { resources } = await container.items
        .query({ query, parameters: [{ name: '@p', value }] })
        .fetchAll();
      return resources.sort().join('');
    };
    return { container, find, contains: (value) => find('FullTextContains(c.t, @p)', value) };
  }

  test('a fuzzy term finds the words within its distance', async () => {
    const { find, contains } = await filled({ defaultLanguage: 'en-US' });
    expect(await find('FullTextContains(c.t, {"term": "bycycle", "distance": 1})')).toBe('0');
    expect(await find('NOT FullTextContains(c.t, {"term": "bycycle", "distance": 1})')).toBe('123');
    expect(await contains({ term: 'bycycle', distance: 2 })).toBe('013');
    expect(await contains({ term: 'bycycle', distance: 0 })).toBe('');
    expect(await contains({ term: 'bicycle' })).toBe('01');
    expect(await contains({ term: 'rde bicycl', distance: 1 })).toBe('0');
    expect(await find('FullTextContainsAll(c.t, "red", {"term": "bycycle", "distance": 1})')).toBe('0');
    expect(await find('FullTextContainsAny(c.t, "car", {"term": "bleu", "distance": 1})')).toBe('12');
    expect(await refusal(contains({ term: 'red', distance: 3 }))).toMatchObject({ code: 400 });
  });

  test('the policy sets stop words and stemming, also when it is replaced', async () => {
    const defaultSpec = { language: 'en-US', stopWordListKind: 'basic', addStopWords: ['Red'] };
    const { container, contains } = await filled({ package: 'standard', defaultSpec });
    const found = () => Promise.all(['red', 'new', 'the', 'bicycle'].map(contains));
    expect(await found()).toEqual(['', '2', '', '01']);
    const own = { path: '/t', addStopWords: [], removeStopWords: ['the'], filters: ['lowercase', 'stop'] };
    const { resource } = await container.read();
    await container.replace({ ...resource, ...policies({ defaultSpec, fullTextPaths: [own] }) });
    expect(await found()).toEqual(['02', '2', '1', '0']);
  });
});
