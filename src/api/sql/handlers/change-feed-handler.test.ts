import { expect, test } from 'vitest';
import type { ChangeRequest, ChangeResult } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { handleChangeFeed } from './change-feed-handler.ts';

const HEAD = {
  containerRid: 'x',
  containerPath: 'dbs/d/colls/c',
  rangeId: '0',
  sessionToken: '0:1#5#1=5',
  lsn: 5,
  basedOn: 5,
  charge: 1,
  continuation: undefined,
  metrics: undefined,
  etag: '"next"',
};

/** The request to the engine, and the response to the client. */
async function ask(headers: Record<string, string>, found: Pick<ChangeResult, 'rows' | 'isModified'>) {
  const asked: ChangeRequest[] = [];
  const changes = async (request: ChangeRequest) => {
    asked.push(request);
    return { ...HEAD, ...found };
  };
  const exchange = {
    request: { method: 'GET', headers },
    route: { database: 'd', container: 'c' },
    service: { engine: { items: { changes } }, runtime: { monotonicMs: () => 0 } },
    activityId: 'a',
    startedMs: 0,
  } as unknown as Exchange;
  const answer = await handleChangeFeed(exchange);
  const list = answer.headers as readonly string[];
  const etag = list[list.indexOf('etag') + 1];
  return { start: asked[0]?.start, status: answer.status, etag, body: answer.body?.toString() };
}

const NOTHING = { rows: [], isModified: false };
const MODE = { 'a-im': 'incremental FEED' };

test.each([
  [{}, { kind: 'beginning' }],
  [{ 'if-none-match': '*' }, { kind: 'now' }],
  [{ 'if-modified-since': 'Thu, 17 Dec 2026 10:00:05 GMT' }, { kind: 'time', ms: 1_797_501_605_000 }],
  [
    { 'if-none-match': '"e"', 'if-modified-since': 'Thu, 17 Dec 2026 10:00:05 GMT' },
    { kind: 'etag', etag: '"e"' },
  ],
])('%j begins at %j', async (headers, start) => {
  expect(await ask({ ...MODE, ...headers }, NOTHING)).toMatchObject({ start });
});

test('no changes give 304 with the next etag', async () => {
  expect(await ask(MODE, NOTHING)).toMatchObject({ status: 304, etag: '"next"', body: undefined });
  const searching = await ask(MODE, { rows: [], isModified: true });
  expect(searching).toMatchObject({
    status: 200,
    etag: '"next"',
    body: '{"_rid":"x","Documents":[],"_count":0}',
  });
});

test('an unknown A-IM mode and an invalid If-Modified-Since are refused', async () => {
  for (const headers of [{ 'a-im': 'Other Feed' }, { ...MODE, 'if-modified-since': 'yesterday' }])
    await expect(ask(headers, NOTHING)).rejects.toThrow(DatabaseError);
});
