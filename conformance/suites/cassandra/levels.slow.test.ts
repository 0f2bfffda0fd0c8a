import { types } from 'cassandra-driver';
import { describe, expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { processLayouts } from '../../harness/deployment.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const { quorum, localQuorum, all } = types.consistencies;
const { unavailableException, readTimeout, writeTimeout } = types.responseErrorCodes;
const INSERT = 'INSERT INTO ks.t (k, v) VALUES (?, ?)';
const SELECT = 'SELECT v FROM ks.t WHERE k = ?';

describe.each(processLayouts({ flags: [] }, { flags: ['--workers', '2'] }))('levels $flags', ({ flags }) => {
  const server = TestedServer.during({ flags: ['--regions', 'A,B,C', ...flags] });
  const connect = cassandraClients();
  const at = (place, consistency) =>
    connect(server.region(place).apis.cassandra, { queryOptions: { prepare: true, consistency } });

  test('a read at QUORUM shows the write before it', async () => {
    const [writer, reader] = [at(0, quorum), at(2, quorum)];
    await writer.execute(CREATE_KEYSPACE);
    await writer.execute(
      'CREATE TABLE ks.t (k int PRIMARY KEY, v int) WITH cosmosdb_provisioned_throughput = 40000',
    );
    await writer.execute('CREATE TABLE ks.hits (k int PRIMARY KEY, n counter)');
    await server.faults.quiesce();
    await server.faults.add({ kind: 'delay', from: 'A', to: 'C', ms: 50 });
    const numberOf = async (text, k) => Number((await reader.execute(text, [k])).first()?.v);
    for (let k = 0; k < 10; k++) {
      await writer.execute(INSERT, [k, 1]);
      expect(await numberOf(SELECT, k)).toBe(1);
      await writer.execute('UPDATE ks.t SET v = 2 WHERE k = ? IF v = 1', [k]);
      expect(await numberOf(SELECT, k)).toBe(2);
      await writer.execute('UPDATE ks.hits SET n = n + 1 WHERE k = 1');
      expect(await numberOf('SELECT n AS v FROM ks.hits WHERE k = ?', 1)).toBe(k + 1);
      await writer.batch([k + 100, k + 200].map((key) => ({ query: INSERT, params: [key, 3] })));
      const rows = [];
      for await (const row of await reader.execute('SELECT k FROM ks.t', [], { fetchSize: 8 }))
        rows.push(row);
      expect(rows).toHaveLength(3 * (k + 1));
    }
  });

  test("behind a cut, a driver gets Cassandra's errors, and LOCAL_QUORUM goes on", async () => {
    const [isolated, other] = [at(0, quorum), at(1, quorum)];
    await isolated.execute(INSERT, [1, 4]);
    await isolated.execute(SELECT, [1], { consistency: all });
    await server.faults.add({ kind: 'isolate', region: 'A' });
    // The driver wraps Unavailable, because it has no other host to try.
    const failureOf = (request) =>
      request.then(
        () => undefined,
        (error) => Object.values(error.innerErrors ?? [error])[0],
      );
    const [write, read] = await Promise.all(
      [isolated.execute(INSERT, [2, 5]), isolated.execute(SELECT, [1])].map(failureOf),
    );
    // Which of the two errors comes depends on when the region notices the cut.
    expect([writeTimeout, unavailableException]).toContain(write.code);
    expect([readTimeout, unavailableException]).toContain(read.code);
    const refusal = { code: unavailableException, consistencies: quorum, required: 2, alive: 1 };
    expect(await failureOf(isolated.execute(INSERT, [1, 6]))).toMatchObject(refusal);
    expect((await isolated.execute(SELECT, [1], { consistency: localQuorum })).first().v).toBe(4);
    await other.execute(INSERT, [1, 7]);
    expect((await at(2, quorum).execute(SELECT, [1])).first().v).toBe(7);
    const lacking = { code: unavailableException, required: 3, alive: 2 };
    expect(await failureOf(other.execute(SELECT, [1], { consistency: all }))).toMatchObject(lacking);
  });
});
