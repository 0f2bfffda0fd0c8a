/**
 * Measures what each event of outages/events.ts costs default clients, and prints the table of
 * docs/reference/failures.md. `OUTAGES` has the names of events and set-ups; without any, all run.
 */
import { execSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awaitHealth, EVENTS, leadToFirstRegion } from './outages/events.ts';
import { startHaproxySetUp } from './outages/haproxy-set-up.ts';
import { commandsOf } from './outages/load-process.ts';
import { startLocalSetUp } from './outages/local-set-up.ts';
import { startReplicaSet } from './outages/replica-set.ts';

const SET_UPS = {
  'cluster-up': startLocalSetUp,
  haproxy: startHaproxySetUp,
  mongod: startReplicaSet,
};
/**
 * When the node that has its socket exits, a driver of Cassandra refuses requests until it has connected
 * again. No server can prevent that. The Java driver waits a second first.
 */
const RECONNECTING = [
  'All host(s) tried for query failed',
  'AllNodesFailedException',
  'NoNodeAvailableException',
];

const words = process.env.OUTAGES?.match(/\S+/g) ?? [];
const unknown = words.filter((word) => !(word in SET_UPS || word in EVENTS));
if (unknown.length > 0)
  throw new Error(`${unknown} is not one of ${Object.keys({ ...SET_UPS, ...EVENTS }).join(', ')}`);

function chosenOf(table: object): string[] {
  const names = Object.keys(table);
  return names.some((name) => words.includes(name)) ? names.filter((name) => words.includes(name)) : names;
}

const seconds = (ms: number) => (ms / 1000).toFixed(1);
/** By set-up and event. */
const results = {};

function lineOf(api: string, { writes, lost, doubled, errors, writePauseMs, readPauseMs }): string {
  const pauses = `writes pause ${seconds(writePauseMs)} s, reads ${seconds(readPauseMs)} s`;
  const failed = `${errors.length} errors ${[...new Set(errors)].join(', ')}`;
  return `  ${api.padEnd(14)} ${pauses}; ${writes} writes, ${lost} lost, ${doubled} doubled; ${failed}\n`;
}

function cellOf(result): string {
  if (result === undefined) return '';
  return `${seconds(result.writePauseMs)} / ${seconds(result.readPauseMs)}${result.errors.length > 0 ? ' *' : ''}`;
}

function tableOf(setUp: string): string {
  const apis = [...new Set(Object.values(results[setUp]).flatMap(Object.keys))];
  const rows = Object.entries(results[setUp]).map(([event, byApi]) => [
    EVENTS[event].title,
    ...apis.map((api) => cellOf(byApi[api])),
  ]);
  const lines = [[setUp, ...apis], ['---', ...apis.map(() => '--:')], ...rows];
  return lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}

afterAll(() => {
  const legend = 'The longest pause of writes / of reads, in seconds. A star means errors.';
  process.stdout.write(`\n${legend}\n\n${Object.keys(results).map(tableOf).join('\n')}\n`);
});

describe.each(chosenOf(SET_UPS))('%s', (name) => {
  const isMongod = name === 'mongod';
  const events = chosenOf(EVENTS).filter((event) => !isMongod || EVENTS[event].mongod);
  const closers = [];
  let setUp: Awaited<ReturnType<typeof startLocalSetUp>>;
  let load: ReturnType<typeof commandsOf>;
  let passed = 0;
  let unfinished: string | undefined;
  if (events.length === 0) return test.skip('has none of these events');

  beforeAll(async () => {
    results[name] = {};
    setUp = await SET_UPS[name]((close) => closers.push(close));
    const clients = setUp.spawnLoad();
    closers.push(() => clients.stdin.end());
    if (!isMongod) await setUp.manage('PATCH', '/account', { rateLimit: false, balancing: false });
    load = commandsOf(clients);
    // The machines of the set-up have another PATH.
    await load('create', { ...setUp.account, java: `${execSync('command -v java')}`.trim() });
  });
  afterAll(async () => {
    for (const close of closers.reverse()) await close({ keepsFiles: passed < events.length });
  });

  test.for(events)('%s', async (id, { skip }) => {
    skip(unfinished !== undefined, `${unfinished} has left the set-up in an unknown state`);
    unfinished = id;
    const event = EVENTS[id];
    const recover = (needs) => (isMongod ? setUp.roles() : awaitHealth(setUp, needs));
    await recover(event);
    const prepared = isMongod ? undefined : await event.prepare?.(setUp);
    if (!isMongod) await leadToFirstRegion(setUp);
    const keepsConnections = event.isPlanned && !event.stopsNodes;
    const isBusy = !isMongod && (keepsConnections || event.cutsBusyClients);
    await load('begin', { isBusy, hasJava: !isMongod && event.isPlanned });
    try {
      await event[isMongod ? 'mongod' : 'strike'](setUp, () => load('progress'), prepared);
      await recover();
      await load('progress');
    } finally {
      results[name][id] = await load('end');
      const lines = Object.entries(results[name][id]).map(([api, result]) => lineOf(api, result));
      process.stdout.write(`${name}, ${id}:\n${lines.join('')}`);
    }
    unfinished = undefined;
    for (const [api, result] of isMongod ? [] : Object.entries(results[name][id])) {
      expect(result, api).toMatchObject({ lost: 0, doubled: 0 });
      // PostgreSQL itself pauses for longer than the Java driver waits.
      if (id === 'switchover' && api === 'Java CQL') continue;
      if (event.isPlanned || event.cutsBusyClients) expect(result.unacknowledged, api).toBe(0);
      const errors = result.errors.filter((error) => keepsConnections || !RECONNECTING.includes(error));
      if (event.isPlanned) expect(errors, api).toEqual([]);
    }
    passed++;
  });
});
