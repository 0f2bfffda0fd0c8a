import { expect, test } from 'vitest';
import { DOCS, SimulatedCluster } from './simulated-cluster.ts';

const JAVA = { 'user-agent': 'azsdk-java-cosmos/4.81.0 Linux JRE/25' };
const PYTHON = { 'user-agent': 'azsdk-python-cosmos/4.17.2 Python/3.15.0 (Linux) | F3' };
const IDS = Array.from({ length: 12 }, (_, n) => `item-${n}`);
const headerOf = ({ headers }, name) => headers[headers.indexOf(name) + 1];

function open(level = 'Session') {
  const cluster = new SimulatedCluster(4, level, { shards: 2, multipleWriteRegions: false });
  const ask = async (line, body?) => (await cluster.manage('C1', ...line.split(' '), body)).body;
  let version = 0;
  const upsert = (node, id, headers, value = ++version) =>
    cluster.request(
      node,
      'POST',
      DOCS,
      { id, value },
      {
        ...headers,
        'x-ms-documentdb-partitionkey': JSON.stringify([id]),
        'x-ms-documentdb-is-upsert': 'true',
      },
    );
  /** The range of shard 0 with one of its items, and an item of the other range. */
  const prepare = async () => {
    await cluster.sleep(5_000);
    const [range] = (await ask('GET /shards'))[0].ranges['d/c'];
    const ranges = [];
    for (const id of IDS)
      ranges.push(headerOf(await upsert('A1', id, {}), 'x-ms-documentdb-partitionkeyrangeid'));
    await cluster.sleep(500);
    return {
      range,
      moved: IDS[ranges.indexOf(range)],
      stayed: IDS[ranges.findIndex((one) => one !== range)],
    };
  };
  const statuses = async (id, headers) => {
    const found = [];
    for (const node of ['A1', 'B1', 'C1']) found.push((await upsert(node, id, headers)).status);
    return found;
  };
  return { cluster, ask, upsert, prepare, statuses };
}

test.each(['Session', 'Strong'])(
  'at %s a lost shard fails over, and only clients that follow are sent on',
  (level) => {
    const { cluster, ask, upsert, prepare, statuses } = open(level);
    let isBroken = false;
    cluster.tamper = (home, stream) => ({
      ...home,
      poll: (mayClaim) => home.poll((ms) => !(isBroken && stream === 'origin-1/shard-0') && mayClaim(ms)),
    });
    return cluster.play(async () => {
      const { moved, stayed } = await prepare();
      await ask('PATCH /account', { perPartitionFailover: true });
      isBroken = true;
      cluster.running.get(cluster.leader('A')).node.shards.get(0).resign();
      await cluster.until(
        async () =>
          (await ask('GET /shards'))[0].regions[0].role === 'readWrite' &&
          (await ask('GET /failovers')).length === 1,
      );
      await cluster.sleep(2_000);
      for (const client of [JAVA, PYTHON]) {
        expect(await statuses(moved, client)).toEqual([403, 200, 403]);
        expect(await statuses(stayed, client)).toEqual([200, 403, 403]);
      }
      for (const agent of [
        'azsdk-java-cosmos/4.78.0',
        'azsdk-python-cosmos/4.17.2 | F2',
        'azure-cosmos-js/4.10.4 |F3',
      ])
        expect((await upsert('A1', moved, { 'user-agent': agent })).status).toBe(200);
      const [first, second] = [await upsert('A1', moved, JAVA, 0), await upsert('A1', moved, JAVA, 0)];
      expect(
        [headerOf(first, 'x-ms-substatus'), second.status],
        'a write that comes again is forwarded',
      ).toEqual(['3', 200]);
      await ask('PATCH /account', { perPartitionFailover: false });
      expect((await upsert('A1', moved, JAVA)).status).toBe(200);
    });
  },
);

test("a range's write region serves its bulk requests and hub reads without the account's", () => {
  const { cluster, ask, prepare } = open();
  return cluster.play(async () => {
    const { range, moved, stayed } = await prepare();
    await ask('PATCH /account', { perPartitionFailover: true });
    await ask('POST /regions/failover', { region: 'C', shard: 0 });
    await cluster.sleep(1_000);
    const operation = {
      operationType: 'Upsert',
      partitionKey: JSON.stringify([moved]),
      resourceBody: { id: moved },
    };
    const headers = {
      ...JAVA,
      'x-ms-cosmos-is-batch-request': 'true',
      'x-ms-documentdb-partitionkeyrangeid': range,
    };
    const bulk = (node) => cluster.request(node, 'POST', DOCS, [operation, operation], headers);
    expect([(await bulk('A1')).status, (await bulk('B1')).status]).toEqual([403, 403]);
    for (const node of ['A1', 'A2']) cluster.crash(node);
    expect((await bulk('C1')).body).toMatchObject([{ statusCode: 200 }, { statusCode: 200 }]);
    const hubRead = async (id) => {
      const hub = {
        'x-ms-cosmos-hub-region-processing-only': 'true',
        'x-ms-documentdb-partitionkey': JSON.stringify([id]),
      };
      return (await cluster.request('C1', 'GET', `${DOCS}/${id}`, undefined, hub)).status;
    };
    expect([await hubRead(moved), await hubRead(stayed)]).toEqual([200, 403]);
  });
});
