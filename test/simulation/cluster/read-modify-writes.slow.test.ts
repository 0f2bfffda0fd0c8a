/**
 * Every API's read-modify-write: of a small or a large item, in each place, from one writer or 32, and with
 * or without a move of the item's range between draft and commit. Each must take effect exactly once, and
 * stay within its costs.
 */
import { afterAll, expect, test } from 'vitest';
import { findRegion, movesOf } from '../../../src/account/index.ts';
import { WorkBudget } from '../../../src/base/index.ts';
import { Caller, VALUE_CALLS } from '../../../src/runtime/index.ts';
import { account, containerOf, placement } from './growth-kit.ts';
import { type Site, WRITES, winnersOf } from './read-modify-writes.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

/** Each node leads one of its region's two shards. The client's node is in A, and the home is B. */
const PLACES = {
  local: { regions: ['A'], nodes: ['A1', 'A2'] },
  remote: { regions: ['A'], nodes: ['A1', 'A2'] },
  home: { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] },
};
/** Above the size from which each API yields. */
const LARGE_BYTES = 540_000;
const PADS = { small: ['x'], large: Array(LARGE_BYTES / 4_000).fill('x'.repeat(4_000)) };

/**
 * The most that a write may cost on average, if it is alone and if it is one of 32: *calls* to other
 * processes, *copies* of the item in those and their answers, and *parses* of a large item in any process.
 * The calls count the attempts on another process's shard, and the parses those within a process.
 */
// biome-ignore format: a table
const BOUNDS = {
  patch: {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  'patch with a condition': {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  batch: {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  $inc: {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  findOneAndUpdate: {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  'CQL update': {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  'CQL update with IF': {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  'Table merge': {
    local:  [[0, 0, 1], [0, 0, 1]],
    remote: [[1, 0, 1], [1, 0, 1]],
    home:   [[1, 0, 1], [1, 0, 1]],
  },
  'Gremlin property': {
    local:  [[0, 0, 4], [0, 0, 7]],
    remote: [[3, 4, 4], [9, 9, 9]],
    home:   [[1, 0, 4], [1, 0, 7]],
  },
};
/** What a call and its answer may carry beside the item. */
const CALL_BYTES = 2_500;
/**
 * A write that meets a move may begin again as a remote one, and cost this much more: it must find the new
 * shard, and a request that has begun sends its drafts there.
 */
const AFTER_MOVE = [3, 5, 0];

function boundsOf({ write, place, size, writers }, isMoved: boolean) {
  const at = (where) => BOUNDS[write][where][writers === 1 ? 0 : 1];
  const terms = isMoved ? [at(place), at('remote'), AFTER_MOVE] : [at(place)];
  const [calls, copies, parses] = [0, 1, 2].map((n) => terms.reduce((sum, term) => sum + term[n], 0));
  if (size === 'small') return { calls, bytes: calls * CALL_BYTES };
  // Messages and the account's changes are parsed too.
  return { calls, bytes: calls * CALL_BYTES + copies * LARGE_BYTES, parsed: (parses + 0.5) * LARGE_BYTES };
}

/**
 * Watches the writes to one container. A *pause* is a call to another process or an offer to yield: only
 * there can anything come between a draft and its commit.
 */
interface Watch {
  readonly name: string;
  readonly counts: { calls: number; bytes: number; parsed: number };
  /** The write waits for the promise, if there is one. */
  onPause(): Promise<unknown> | undefined;
}
let watch: Watch | undefined;

/** The calls to a shard by which a move reads its source, and MongoDB's watermarks advance. */
const BACKGROUND = ['copy', 'positions'];
const originals = { call: Caller.prototype.call, turn: WorkBudget.prototype.turn };
const { parse } = JSON;
const encoded = (value: unknown) => Buffer.from(VALUE_CALLS.encode({ id: 0, question: value }));
const afterPause = (own: Watch, go) => own.onPause()?.then(go) ?? go();

Caller.prototype.call = function (question, timeoutMs) {
  const [own, send] = [watch, () => originals.call.call(this, question, timeoutMs)];
  if (own === undefined || BACKGROUND.includes(question[1]?.name) || !encoded(question).includes(own.name))
    return send();
  own.counts.calls++;
  own.counts.bytes += encoded(question).length;
  return afterPause(own, send).then((answer) => {
    own.counts.bytes += encoded(answer).length;
    return answer;
  });
};
WorkBudget.prototype.turn = function () {
  const turn = () => originals.turn.call(this);
  return watch === undefined ? turn() : afterPause(watch, turn);
};
JSON.parse = (text, reviver) => {
  if (watch !== undefined) watch.counts.parsed += text.length;
  return parse(text, reviver);
};
afterAll(() => {
  Caller.prototype.call = originals.call;
  WorkBudget.prototype.turn = originals.turn;
  JSON.parse = parse;
});

/** How many writes the container's log has in a region, and how many of them that region has made. */
function loggedIn({ cluster, name }: Site, region: string) {
  const [shard] = placement(cluster, name);
  const { partitions } = cluster.running.get(cluster.leader(region, shard)).node.shards.get(shard)
    .leased.region;
  const { vector } = partitions.get(containerOf(cluster, name).partitions[0].number).applied;
  return { all: vector.total(), own: vector.get(findRegion(account(cluster), region).origin) };
}

async function prepare(cluster: SimulatedCluster, name: string, { write, place, size }): Promise<Site> {
  await WRITES[write].create({ cluster, node: 'A1', name }, PADS[size]);
  if (place === 'home') {
    const database = account(cluster).databases[containerOf(cluster, name).databaseRid].id;
    const { body } = await cluster.manage('A1', 'POST', '/homes', { database, container: name, region: 'B' });
    expect(body).toMatchObject({ region: 'B' });
  }
  await cluster.sleep(500);
  const [shard] = placement(cluster, name);
  return { cluster, name, node: cluster.leader('A', place === 'remote' ? 1 - shard : shard) };
}

async function move({ cluster, name }: Site): Promise<void> {
  const order = {
    container: containerOf(cluster, name).rid,
    range: '0',
    shard: 1 - placement(cluster, name)[0],
  };
  expect((await cluster.manage('A1', 'POST', '/move', order)).body).toMatchObject({ isDone: true });
}

/** Resolves when the range of a move takes no more writes. */
async function sealing(cluster: SimulatedCluster): Promise<void> {
  for (let ms = 0; movesOf(account(cluster)).every(({ step }) => step === 'copying'); ms++) {
    expect(ms).toBeLessThan(10_000);
    await cluster.sleep(1);
  }
}

/**
 * Sends all writes at once, and checks them. From the pause numbered `movesAt` on, they wait for a move; with
 * 0 they are sent as its range is sealed. Returns how many pauses came before the last commit.
 */
async function check(cluster: SimulatedCluster, cell, movesAt?: number): Promise<number> {
  const { write, place, size, writers } = cell;
  const { connect, effects, isConditional } = WRITES[write];
  const name = `${size}${writers}${movesAt === undefined ? 'still' : 'moved'}`;
  const site = await prepare(cluster, name, cell);
  const sends = [];
  while (sends.length < writers) sends.push(await connect(site, sends.length, writers));
  const expected = isConditional ? winnersOf(writers) : writers;
  const logged = () => loggedIn(site, place === 'home' ? 'B' : 'A');
  const before = logged();
  let moving = movesAt === 0 ? move(site) : undefined;
  if (movesAt === 0) await sealing(cluster);
  let [pauses, isMoved] = [0, movesAt === 0];
  const onPause = () => {
    if (moving === undefined && logged().own < before.own + expected && ++pauses === movesAt)
      moving = move(site).then(() => {
        isMoved = true;
      });
    return isMoved ? undefined : moving;
  };
  const counts = { calls: 0, bytes: 0, parsed: 0 };
  watch = { name, counts, onPause };
  const outcomes = await Promise.allSettled(sends.map((send) => send()));
  watch = undefined;
  await moving;
  await cluster.sleep(500);
  const found = {
    errors: outcomes.flatMap(({ reason }) => reason?.message.slice(0, 300) ?? []),
    acknowledged: outcomes.filter(({ value }) => value).length,
    shown: await effects(site),
    logged: logged().all - before.all,
    loggedByDecider: logged().own - before.own,
    isMoved,
  };
  expect.soft(found, name).toEqual({
    errors: [],
    ...{ acknowledged: expected, shown: expected, logged: expected, loggedByDecider: expected },
    isMoved: movesAt !== undefined,
  });
  for (const [what, bound] of Object.entries(boundsOf(cell, isMoved)))
    expect.soft(counts[what] / writers, `${name}: ${what} for each write`).toBeLessThanOrEqual(bound);
  return pauses;
}

const ROWS = Object.keys(WRITES).flatMap((write) => Object.keys(PLACES).map((place) => [write, place]));

test.each(ROWS)('%s, %s', (write, place) => {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2, ...PLACES[place] });
  cluster.settings.checkpointBytes = 1 << 30;
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    for (const size of Object.keys(PADS)) {
      for (const writers of [1, 32]) {
        const cell = { write, place, size, writers };
        const pauses = await check(cluster, cell);
        // One writer meets the move just before its commit, and many meet it halfway.
        await check(cluster, cell, writers === 1 ? pauses : Math.ceil(pauses / 2));
      }
    }
  });
});
