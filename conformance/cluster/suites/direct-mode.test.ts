/** Frames that Microsoft.Azure.Cosmos 3.64.0 sent, replayed at both nodes. Only one leads the range's shard. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { connectDirect, RECORDED_AT_MS, STEPS, withTokens } from '../../../test/kit/direct-client.ts';
import { ServerProcess } from '../../harness/server-process.ts';
import { sendTo } from '../../harness/wire.ts';

const CONTAINER = '/dbs/d/colls/c';
const statuses = (responses) => responses.map(({ status }) => status);
const json = ({ body }) => JSON.parse(body);

const LAYOUTS = [
  { name: 'at every node', flags: ['--regions=A', '--write=single'] },
  { name: 'with a home in another region', flags: ['--regions=A,B'], home: 'A' },
];

test.each(LAYOUTS)(
  'direct mode serves items, batches, scripts, queries and the change feed $name',
  async ({ flags, home }) => {
    // The frames are signed with their date.
    const clock = `const now = Date.now; Date.now = () => now() + ${RECORDED_AT_MS - Date.now()};`;
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(clock)}` };
    const server = await ServerProcess.start({ flags, env });
    vi.useFakeTimers({ toFake: ['Date'], now: RECORDED_AT_MS, shouldAdvanceTime: true });
    onTestFinished(() => void vi.useRealTimers());
    const post = async (path, body) =>
      expect((await sendTo(server.endpoint, `POST ${path}`, body)).status).toBe(201);
    await post('/dbs', { id: 'd' });
    await post('/dbs/d/colls', { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } });
    const procedure = 'function (x) { if (x < 0) throw 1; __.response.setBody(x + 1); }';
    await post(`${CONTAINER}/sprocs`, { id: 's', body: procedure });
    const body = 'function () { __.request.setBody({ ...__.request.getBody(), n: 42 }); }';
    await post(`${CONTAINER}/triggers`, { id: 't', triggerType: 'Pre', triggerOperation: 'All', body });
    if (home !== undefined) {
      const init = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ database: 'd', region: home }),
      };
      expect((await fetch(new URL('homes', server.management), init)).ok).toBe(true);
    }
    // The balancer gives two successive connections to different nodes.
    const lines = [0, 1].map(() => connectDirect(server.region(home ? 1 : 0).endpoint, server.certificate));
    onTestFinished(() => lines.forEach(({ socket }) => void socket.destroy()));
    let turn = 0;
    const play = async (frames) => {
      const responses = [];
      for (const frame of frames) responses.push(await lines[turn++ % 2].send(frame));
      return responses;
    };

    const [created, read] = await play(STEPS.items.slice(0, 2));
    const conditional = STEPS.items.slice(2, 5).map((frame) => withTokens(frame, { 8: created.etag }));
    const items = [created, read, ...(await play([...conditional, ...STEPS.items.slice(5)]))];
    expect(statuses(items)).toEqual([201, 200, 304, 200, 412, 409, 200, 201, 204, 404]);
    expect(statuses(await play(STEPS.batch))).toEqual([200, 207]);
    const [result, triggered, failed] = await play(STEPS.scripts);
    expect([json(result), json(triggered).n, failed.status]).toEqual([2, 42, 400]);
    for (const line of lines) {
      expect(json(await line.send(STEPS.scripts[0]))).toBe(2);
      const page = await line.send(STEPS.query[0]);
      expect(json(page).Documents.map(({ payload }) => payload)).toEqual(['tr', 't1', 'a']);
      const changes = await line.send(STEPS.changes[0]);
      const unchanged = await line.send(withTokens(STEPS.changes[1], { 8: changes.etag }));
      expect([changes.itemCount, unchanged.status]).toEqual([3, 304]);
    }
    expect(statuses(await play(STEPS.bulk))).toEqual([200]);
  },
);
