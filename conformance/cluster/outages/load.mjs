/**
 * The clients' process. It reads commands as lines of JSON, and answers each with one line.
 *
 * Each API has a client that writes and one that reads. A client visits `KEYS` partition keys in turn, and stays
 * at a key until a request succeeds. So its longest pause is that of the slowest shard.
 *
 * In some events, each of `BUSY_APIS` also has a *busy* client, whose callers write without a pause.
 * In planned events, Cassandra's Java driver writes too.
 */
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { CLIENTS, javaWriter } from './clients.mjs';

const KEYS = 8;
const THINK_MS = 200;
/** Their drivers repeat no write, and have one connection. */
const BUSY_APIS = ['Cassandra', 'Gremlin'];
const BUSY_CALLERS = 3;
const PROGRESS_MS_MAX = 70_000;
/** How long an acknowledged write may take to arrive from a region that has returned. */
const REPLICATION_MS_MAX = 20_000;

let account;
let apis;
let round = 0;
let lanes = [];

// docs/reference/clients.md asks this of applications.
process.on('unhandledRejection', (error) => {
  if (!/Cannot read properties of null.*control-connection\.js/s.test(error?.stack)) throw error;
});

/** One caller's loop, and its ledger. */
class Lane {
  successes = 0;
  longestPauseMs = 0;
  acknowledged = [];
  errors = [];
  isOver = false;

  /** `api` names the column of the results. */
  constructor(api, kind, client, keys, thinkMs) {
    Object.assign(this, { api, kind, client, keys, thinkMs });
  }

  async run() {
    for (let n = 0, lastMs; !this.isOver; n++) {
      const error = await this.client[this.kind](this.keys[this.successes % KEYS], `w${n}`).then(
        () => undefined,
        (reason) => reason,
      );
      // The first round through the keys opens connections and loads code.
      if (this.successes >= KEYS)
        this.longestPauseMs = Math.max(this.longestPauseMs, performance.now() - lastMs - this.thinkMs);
      if (error === undefined) {
        this.acknowledged.push(`w${n}`);
        this.successes++;
        lastMs = performance.now();
      } else {
        this.errors.push(String(error.statusCode ?? error.code ?? error.message.split(/[.:]/)[0]));
        this.lastError = error;
      }
      if (error !== undefined || this.thinkMs > 0) await sleep(THINK_MS);
    }
  }

  async audit() {
    const counts = new Map();
    for (const [id, count] of (await Promise.all(this.keys.map(this.client.counts))).flat())
      counts.set(id, (counts.get(id) ?? 0) + count);
    const lost = this.acknowledged.filter((id) => !counts.has(id)).length;
    const doubled = [...counts.values()].filter((count) => count > 1).length;
    return { lost, doubled, unacknowledged: counts.size - (this.acknowledged.length - lost) };
  }
}

async function settledAudit(writer) {
  let audit;
  for (const endMs = performance.now() + REPLICATION_MS_MAX; performance.now() < endMs; await sleep(250)) {
    audit = await writer.audit().catch((error) => ({ lost: error.message }));
    if (audit.lost === 0) break;
  }
  return audit;
}

async function resultOf(api) {
  const own = lanes.filter((lane) => lane.api === api);
  const [writers, readers] = ['write', 'read'].map((kind) => own.filter((lane) => lane.kind === kind));
  const audits = await Promise.all(writers.map(settledAudit));
  const sumOf = (name) => audits.map((audit) => audit[name]).reduce((sum, count) => sum + count);
  const pauseOf = (some) => Math.max(0, ...some.map(({ longestPauseMs }) => longestPauseMs));
  return {
    lost: sumOf('lost'),
    doubled: sumOf('doubled'),
    /** Writes that have failed, and have had an effect. */
    unacknowledged: sumOf('unacknowledged'),
    writes: writers.reduce((sum, { acknowledged }) => sum + acknowledged.length, 0),
    writePauseMs: pauseOf(writers),
    readPauseMs: pauseOf(readers),
    errors: own.flatMap(({ errors }) => errors),
  };
}

const COMMANDS = {
  async create(given) {
    account = given;
    apis = account.isMongod ? ['MongoDB'] : Object.keys(CLIENTS);
    for (const client of apis.map((api) => CLIENTS[api](account))) {
      await client.create();
      await client.close();
    }
  },

  /** New clients have no back-off from an earlier event. */
  async begin({ isBusy, hasJava }) {
    round++;
    const keysOf = (owner) => Array.from({ length: KEYS }, (_, n) => `${owner}-${round}-${n}`);
    const paced = (api, kind) => new Lane(api, kind, CLIENTS[api](account), keysOf('key'), THINK_MS);
    lanes = apis.flatMap((api) => [paced(api, 'write'), paced(api, 'read')]);
    for (const api of isBusy ? BUSY_APIS : []) {
      const client = CLIENTS[api](account);
      for (let caller = 0; caller < BUSY_CALLERS; caller++)
        lanes.push(new Lane(`Busy ${api}`, 'write', client, keysOf(`busy${caller}`), 0));
    }
    if (hasJava) lanes.push(new Lane('Java CQL', 'write', javaWriter(account), keysOf('java'), THINK_MS));
    const writers = lanes.filter(({ kind, client }) => kind === 'write' && client.seed);
    await Promise.all(writers.flatMap(({ client, keys }) => keys.map(client.seed)));
    for (const lane of lanes) lane.running = lane.run();
    await COMMANDS.progress();
  },

  /** Waits until every client has succeeded at every key once more. */
  async progress() {
    const goals = lanes.map(({ successes }) => successes + KEYS + 1);
    const stuck = () => lanes.filter(({ successes }, at) => successes < goals[at]);
    const endMs = performance.now() + PROGRESS_MS_MAX;
    while (stuck().length > 0 && performance.now() < endMs) await sleep(50);
    const reasons = stuck().map(({ api, kind, lastError }) => `${api} cannot ${kind}: ${lastError?.message}`);
    if (reasons.length > 0) throw new Error(reasons.join('\n'));
  },

  async end() {
    for (const lane of lanes) lane.isOver = true;
    await Promise.all(lanes.map(({ running }) => running));
    const columns = [...new Set(lanes.map(({ api }) => api))];
    const results = await Promise.all(columns.map(async (api) => [api, await resultOf(api)]));
    await Promise.all([...new Set(lanes.map(({ client }) => client))].map((client) => client.close()));
    return Object.fromEntries(results);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument] = JSON.parse(line);
  const answer = await COMMANDS[name](argument).then(
    (result) => ({ result }),
    (error) => ({ error: error.stack }),
  );
  console.log(JSON.stringify(answer));
}
process.exit(0);
