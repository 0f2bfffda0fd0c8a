// The highest rate of point reads and upserts, half each, at which the P99 of both stays under 10 ms.

import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { startMembers } from '../lib/mongo-targets.mjs';
import { runOpenLoop } from '../lib/open-loop.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { number } from '../lib/report.mjs';
import { seededRandom } from '../lib/requests.mjs';
import { builds, startOrrery } from '../lib/servers.mjs';
import { percentile } from '../lib/statistics.mjs';
import { mongoLines, noSqlLines, postgresLines } from './mixed-lines.mjs';

const LINES = 32;
const LIMIT_MS = 10;
/** A step upserts every item this often on average. That covers a whole round of Orrery's checkpoints. */
const PASSES = 3;
/** Each step has this share of the rate of the one before, beginning from the rate at full load. */
const STEP = 0.85;
/** A step at this rate takes five minutes. */
const RATE_MIN = 1_000;

/** Returns `{ rates }`, with a row for each server. @param {import('../parts.mjs').Settings} settings */
export async function measureTopRate(regions, settings) {
  const items = settings.sized(50_000);
  const figures = { rates: [] };
  for (const [name, start] of Object.entries(serversOf(regions, items, settings.postgres))) {
    if (!settings.wants(name)) continue;
    const server = await start();
    try {
      const lines = await Promise.all(Array.from({ length: LINES }, server.openLine));
      const found = await search(new MixedLoad(lines, items, cpuMeter(server.pid)), name);
      for (const line of lines) line.close();
      figures.rates.push({ name, copies: regions, ...found });
      await settings.save(figures);
    } finally {
      await server.dispose();
    }
  }
  return figures;
}

/** The functions that start the servers, by name. Only one runs at a time. */
function serversOf(regions, items, installed) {
  const servers = {};
  const apis = { NoSQL: noSqlLines, MongoDB: (server) => mongoLines(server.apis.mongo, items) };
  for (const [api, linesOf] of Object.entries(apis))
    for (const { name, checkout } of builds())
      servers[`${name}, ${api}`] = async () => {
        const server = await startOrrery({ regions, checkout });
        return Object.assign(server, { openLine: await linesOf(server, items) });
      };
  if (folderOnPath('mongod') !== undefined)
    servers.mongod = async () => {
      const members = await startMembers(regions);
      const dispose = () => Promise.all(members.map((member) => member.stop()));
      return { pid: members.map(({ pid }) => pid), openLine: mongoLines(members[0].uri, items), dispose };
    };
  if (installed !== undefined && regions === 1)
    servers.PostgreSQL = async () => {
      const postgres = await Postgres.start(installed);
      return Object.assign(postgres, { openLine: await postgresLines(postgres) });
    };
  return servers;
}

/** The first step that passes, or else the last. */
async function search(load, name) {
  await load.fill();
  await load.runFlatOut();
  for (let rate = STEP * (await load.runFlatOut()); ; rate *= STEP) {
    const step = await load.runAt(rate);
    const p99s = `P99 ${number(step.readP99Ms, 1)} and ${number(step.writeP99Ms, 1)} ms`;
    process.stderr.write(`  ${name} at ${number(rate, 0)}: ${p99s} in ${number(step.seconds, 0)} s\n`);
    if (step.isMet || STEP * rate < RATE_MIN) return { rate, ...step };
  }
}

class MixedLoad {
  #lines;
  #items;
  #cpuUs;
  #random = seededRandom(1);
  #sent = 0;

  constructor(lines, items, cpuUs) {
    this.#lines = lines;
    this.#items = items;
    this.#cpuUs = cpuUs;
  }

  /** Calls `answered` with whether the request was a write. */
  #send(line, answered, n = Math.floor(this.#random() * this.#items), isWrite = this.#sent % 2 === 0) {
    this.#sent++;
    line.send(n, isWrite ? `${1e8 + this.#sent}` : undefined, (isSuccess) => {
      if (!isSuccess) throw new Error(`a ${isWrite ? 'write' : 'read'} has failed`);
      answered(isWrite);
    });
  }

  async #repeat(count, send) {
    let next = 0;
    const run = async (line) => {
      while (next < count) await new Promise((answered) => send(line, answered, next++));
    };
    await Promise.all(this.#lines.map(run));
  }

  fill() {
    return this.#repeat(this.#items, (line, answered, n) => this.#send(line, answered, n, true));
  }

  /** Returns the operations a second. */
  async runFlatOut() {
    const startMs = performance.now();
    await this.#repeat(this.#items, (line, answered) => this.#send(line, answered));
    return (1_000 * this.#items) / (performance.now() - startMs);
  }

  /** Ends early once so many requests were slow that the step must fail. */
  async runAt(rate) {
    const count = PASSES * this.#items;
    const [reads, writes] = [0, 1].map(() => ({ ms: new Float64Array(count), count: 0, slow: 0 }));
    const note = (ms, isWrite) => {
      const kind = isWrite ? writes : reads;
      if (kind.count === count) return;
      kind.ms[kind.count++] = ms;
      if (ms >= LIMIT_MS) kind.slow++;
    };
    const hasFailed = () => Math.max(reads.slow, writes.slow) >= count / 100;
    const lines = this.#lines.map((line) => (answered) => this.#send(line, answered));
    const startMs = performance.now();
    this.#cpuUs();
    await runOpenLoop({ lines, rate, note, isOver: () => hasFailed() || writes.count === count });
    const [readP99Ms, writeP99Ms] = [reads, writes].map((one) =>
      percentile(one.ms.subarray(0, one.count), 0.99),
    );
    return {
      isMet: !hasFailed(),
      readP99Ms,
      writeP99Ms,
      writeP50Ms: percentile(writes.ms.subarray(0, writes.count), 0.5),
      seconds: (performance.now() - startMs) / 1_000,
      cpuUs: this.#cpuUs() / (reads.count + writes.count),
    };
  }
}
