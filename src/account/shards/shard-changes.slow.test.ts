import { expect, test } from 'vitest';
import { createMemoryLog } from '../../log/index.ts';
import { normalizeContainer } from '../../resource/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import {
  concernsShard,
  DIRECTORY_PARTITION,
  DirectoryReplica,
  initialAccountState,
  logAccount,
  loggedAccount,
  openEmbeddedDirectory,
  shardsOf,
} from '../index.ts';

const SHARDS = [0, 1, 2, 3];
const runtime = createNodeRuntime();
const asStored = (state) => JSON.parse(JSON.stringify({ access: {}, ...state }));

/** An account whose shards each follow it in a log of their own. */
async function followedAccount() {
  const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const plan = { id: 'a', tokenSecret: 's', regions: ['A', 'B'], multipleWriteRegions: false, consistency };
  const initial = initialAccountState(plan);
  const directory = await openEmbeddedDirectory({ runtime, log: createMemoryLog({ runtime }), initial });
  await directory.execute({ kind: 'addShards', count: SHARDS.length });
  const logs = SHARDS.map(() => createMemoryLog({ runtime }));
  for (const log of logs) await logAccount(log, directory.state);
  const replicas = logs.map(
    (log, shard) =>
      new DirectoryReplica(log, directory.state, (...change) => concernsShard(shard, ...change)),
  );
  for (const replica of replicas) await replica.follow(directory);
  const execute = async (command) => {
    const result = await directory.execute({ timeMs: 0, ...command });
    await Promise.all(replicas.map((replica) => replica.follow(directory)));
    return result;
  };
  /** Returns the shards that have logged the command. Each of them restarts with the whole account. */
  const run = async (command) => {
    const result = await execute(command);
    expect(replicas.map(({ state }) => state)).toEqual(SHARDS.map(() => directory.state));
    const states = await Promise.all(logs.map(loggedAccount));
    const loggers = SHARDS.filter((shard) => states[shard].revision === directory.state.revision);
    for (const shard of loggers) expect(asStored(states[shard])).toEqual(asStored(directory.state));
    return { result, loggers };
  };
  const databaseRid = (await run({ kind: 'createDatabase', id: 'd' })).result.rid;
  const create = (id) => {
    const definition = normalizeContainer({ id, partitionKey: { paths: ['/id'] } });
    return run({ kind: 'createContainer', databaseRid, definition });
  };
  return { directory, logs, execute, run, create };
}

test("only a container's own shard logs its creation, throughput and deletion", async () => {
  const { directory, run, create } = await followedAccount();
  const containers = [];
  for (let count = 0; count < 9; count++) {
    const { result, loggers } = await create(`c${count}`);
    expect(loggers).toEqual(shardsOf(result));
    containers.push(result);
  }
  for (const container of containers) {
    const { rid } = directory.offerFor(container.rid);
    const throughput = { kind: 'manual', throughput: 500 };
    expect((await run({ kind: 'replaceOffer', rid, throughput })).loggers).toEqual(shardsOf(container));
    expect((await run({ kind: 'deleteContainer', rid: container.rid })).loggers).toEqual(shardsOf(container));
  }
  expect((await run({ kind: 'createDatabase', id: 'e' })).loggers).toEqual(SHARDS);
});

test('only its source and target log a move, and every shard logs a change of the whole account', async () => {
  const { run, create } = await followedAccount();
  const containerRid = (await create('c')).result.rid;
  const { result: move, loggers } = await run({ kind: 'beginMove', containerRid, rangeId: '0', to: 2 });
  expect(loggers).toEqual([0, 2]);
  for (const step of ['copying', 'sealing', 'draining']) {
    for (const origin of [1, 2])
      expect((await run({ kind: 'reportMove', copy: move.copy.number, step, origin })).loggers).toEqual([
        0, 2,
      ]);
  }
  expect((await run({ kind: 'renewOrigin', region: 'B' })).loggers).toEqual(SHARDS);
  expect((await run({ kind: 'addShards', count: 5 })).loggers).toEqual(SHARDS);
});

test('a shard that has left out many changes logs a snapshot, and trims its log', async () => {
  const { directory, logs, execute, run, create } = await followedAccount();
  const { rid } = directory.offerFor((await create('c')).result.rid);
  const tail = logs[1].tail(DIRECTORY_PARTITION);
  for (let count = 0; count < 1_000; count++)
    await execute({ kind: 'replaceOffer', rid, throughput: { kind: 'manual', throughput: 500 } });
  expect(logs[1].tail(DIRECTORY_PARTITION)).toBe(tail);
  expect((await run({ kind: 'createDatabase', id: 'e' })).loggers).toEqual(SHARDS);
  expect([logs[1].head(DIRECTORY_PARTITION), logs[1].tail(DIRECTORY_PARTITION)]).toEqual([
    tail + 1,
    tail + 1,
  ]);
});
