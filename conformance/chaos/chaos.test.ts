import type { Container, Database } from '@azure/cosmos';
import { expect, test } from 'vitest';
import { checkCausal } from '../../test/checkers/causal-history.ts';
import { saveHistory } from '../../test/checkers/history-file.ts';
import { linearizabilityViolation, stalenessViolation } from '../../test/checkers/register-history.ts';
import { checkSession } from '../../test/checkers/session-history.ts';
import { checkSet } from '../../test/checkers/set-history.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { makeDataFolder, ServerProcess } from '../harness/server-process.ts';
import { History } from './history.ts';
import type { Links } from './links.ts';
import { NamespaceLinks } from './namespace-links.ts';
import { haunt, troubleNames } from './nemesis.ts';
import { ProxyLinks } from './proxy-links.ts';
import { judgeSurveys } from './surveys.ts';
import { judgeSwaps } from './swaps.ts';
import { WeatherProxy } from './weather-proxy.ts';
import { type Habits, initialRegisters, REGISTERS, work } from './workers.ts';

/*
 * Real processes, one for each region, real disks, unmodified clients in both versions, and one trouble after
 * the other. What the clients were told is judged by the checkers that the simulator uses. Chance is not
 * seeded: here nothing could be replayed anyway, and what this finds the simulator should learn to find.
 */

/** A round of troubles at all levels takes about this long. Only counts end a run, never the clock. */
const ROUND_SECONDS = 100;
const ROUNDS = Math.ceil(Number(process.env.CHAOS_SECONDS ?? ROUND_SECONDS) / ROUND_SECONDS);
/** Longer than a client pauses, and well within the staleness bound. */
const LAG_MS = 500;
const REGIONS = ['West US', 'North Europe', 'Southeast Asia'];
const FLAGS = ['--regions', REGIONS.join(','), '--isolation', 'process'];
const WORKERS_PER_REGION = 2;
const QUIESCE_MS = 60_000;
const BOUND = { operations: 60, ms: 3_000 };
/** A search that is given up is a failure of the set-up, not a pass. */
const UNKNOWN_SHARE_LIMIT = 0.001;

interface World {
  readonly level: string;
  readonly flags: readonly string[];
  readonly habits: Habits;
  /** Above 10,000 request units a container has several partitions. */
  readonly throughput: number;
  /** How long after anybody knew of an element a query may still miss it, in milliseconds. */
  readonly staleMsMax: number;
  readonly judge: (history: History) => void;
}

const WORLDS: readonly World[] = [
  {
    level: 'Session',
    flags: [],
    habits: { hops: true, writesInFirst: false, ownRegisters: false },
    throughput: 13_000,
    staleMsMax: Number.POSITIVE_INFINITY,
    judge: judgeSessions,
  },
  {
    level: 'Strong',
    flags: ['--consistency', 'Strong', '--write', 'single'],
    habits: { hops: false, writesInFirst: true, ownRegisters: false },
    throughput: 13_000,
    staleMsMax: 0,
    judge: ({ registers }) => {
      expect(linearizabilityViolation(registers)).toBeUndefined();
    },
  },
  {
    level: 'BoundedStaleness',
    flags: [
      '--consistency',
      'BoundedStaleness',
      '--staleness',
      `${BOUND.operations},${BOUND.ms / 1000}`,
      '--unsafe-bounds',
    ],
    habits: { hops: false, writesInFirst: false, ownRegisters: true },
    throughput: 400,
    staleMsMax: BOUND.ms,
    judge: ({ registers }) => {
      expect(stalenessViolation(registers, BOUND)).toBeUndefined();
      const none = { operations: 0, ms: 0 };
      expect(stalenessViolation(registers, none), 'some reads were behind').toBeDefined();
    },
  },
];

test.each(WORLDS)(
  `$level: chaos in ${ROUNDS} round(s)`,
  { timeout: ROUNDS * ROUND_SECONDS * 1000 + 600_000 },
  async (world) => {
    const { level, flags: own, habits, throughput, judge } = world;
    const [{ sdk }] = SDKS;
    const data = await makeDataFolder();
    const flags = [...FLAGS, ...own];
    const links = await openLinks();
    console.log(`${level}: between regions are ${links.dependencies}`);
    const start = () => ServerProcess.start({ data, flags, env: links.env });
    let server = await start();
    const proxies = await Promise.all(server.regions.map(({ endpoint }) => WeatherProxy.open(endpoint)));
    const database = await makeDatabase(connect(sdk, { endpoint: server.endpoint }));
    const faults = { current: new FaultClient(server.management) };
    // Swaps must go on in a region that is cut off.
    await faults.current.merge(database.id);
    const id = await makeRegisters(database, throughput, habits);
    await faults.current.quiesce(QUIESCE_MS);
    const history = new History();
    let areTroublesOver = false;
    const regions = server.regions.map(({ name }) => name);

    const workers = Array.from({ length: regions.length * WORKERS_PER_REGION }, (_, number) =>
      work({
        sdk: (SDKS[Math.floor(number / regions.length) % SDKS.length] ?? SDKS[0]).sdk,
        endpoints: proxies.map((proxy) => proxy.endpoint),
        regions,
        home: number % regions.length,
        number,
        database: database.id,
        container: id,
        habits,
        history,
        isOver: () => areTroublesOver,
      }),
    );
    const killAll = async () => {
      await server.kill();
      server = await start();
      faults.current = new FaultClient(server.management);
      for (const [place, proxy] of proxies.entries()) proxy.target = server.region(place).endpoint;
    };
    try {
      const strikes = await haunt({
        get faults() {
          return faults.current;
        },
        regions,
        proxies,
        links,
        killAll,
        rounds: ROUNDS,
        hasEnough: () => shortfalls(history, links).length === 0,
      });
      if (world.staleMsMax > 0) await provokeStaleRead(faults.current, history);
      areTroublesOver = true;
      await Promise.all(workers);
      await faults.current.quiesce(QUIESCE_MS);

      const shown = await Promise.all(
        server.regions.map(({ endpoint }) =>
          everything(
            connect(sdk, { endpoint, isPinned: true, consistencyLevel: 'Eventual' })
              .database(database.id)
              .container(id),
          ),
        ),
      );
      tell(level, history, strikes, proxies, links);
      expect(shortfalls(history, links), 'what the run has too few of').toEqual([]);
      judgeEnd(history, shown);
      judge(history);
      judgeQueries(world, history, shown[0] ?? []);
      judgeCompareAndSet(level, history);
      expect([...strikes.keys()].sort(), 'each kind of trouble has struck').toEqual(
        troubleNames(links).sort(),
      );
    } finally {
      areTroublesOver = true;
      await Promise.allSettled(workers);
      saveHistory(`chaos-${level}`, history.lines());
      for (const proxy of proxies) await proxy.close();
      await server.dispose();
      await links.close();
    }
  },
);

/** The counts that are still too low for a verdict. None of them ever falls. */
function shortfalls({ outcomes, surveys, swaps, sessions, registers }: History, { harm }: Links): string[] {
  const readers = new Set(registers.filter(({ kind }) => kind === 'read').map(({ region }) => region));
  const counts = [
    ...['swap', 'read', 'add', 'change'].map((what) => [`${what}s`, outcomes.get(`${what} done`) ?? 0, 30]),
    ['compare-and-sets with a known outcome', swaps.filter(({ answer }) => answer !== 'other').length, 30],
    ['queries that were answered in one page', surveys.length, 10],
    ['sessions', sessions.size, REGIONS.length * WORKERS_PER_REGION],
    ['regions that answered reads', readers.size, REGIONS.length],
    [`${harm.what} between regions`, harm.count, 1],
  ];
  return counts.flatMap(([what, count, goal]) => (count < goal ? `${what}: ${count} of ${goal}` : []));
}

/** Delays all replication until a client has made one more stale read. */
async function provokeStaleRead(faults: FaultClient, history: History): Promise<void> {
  const before = history.staleReads;
  for (const from of REGIONS)
    for (const to of REGIONS) if (from !== to) await faults.add({ kind: 'delay', from, to, ms: LAG_MS });
  await expect
    .poll(() => history.staleReads, { timeout: QUIESCE_MS, interval: LAG_MS })
    .toBeGreaterThan(before);
  await faults.healAll();
}

async function openLinks(): Promise<Links> {
  const opened = await NamespaceLinks.open(REGIONS);
  return typeof opened === 'string' ? ProxyLinks.open(opened) : opened;
}

async function makeRegisters(database: Database, throughput: number, habits: Habits): Promise<string> {
  const container = await makeContainer(database, { throughput });
  if (habits.ownRegisters) expect(REGISTERS).toBe(3 * WORKERS_PER_REGION);
  for (const register of initialRegisters(habits, REGIONS.length)) await container.items.create(register);
  return container.id;
}

/** What the run was worth: how much was done, and of how much no answer told whether it was. */
function tell(
  level: string,
  { outcomes, unanswered }: History,
  strikes: ReadonlyMap<string, number>,
  proxies: readonly WeatherProxy[],
  { harm }: Links,
): void {
  const broken = proxies.reduce((sum, proxy) => sum + proxy.broken, 0);
  const all = [...outcomes].reduce((sum, [name, count]) => sum + (name.startsWith('workers') ? 0 : count), 0);
  console.log(
    `${level}: ${all} operations, ${unanswered} of them with an outcome that only the end told; ` +
      `connections of clients broken: ${broken}; ${harm.what} between regions: ${harm.count}`,
  );
  for (const counts of [strikes, outcomes]) {
    console.log([...counts].map(([name, count]) => `${name}: ${count}`).join(', '));
  }
}

interface Shown {
  readonly id: string;
  readonly pk: string;
  readonly value?: string;
  readonly _etag: string;
  readonly _ts: number;
}

async function everything(container: Container): Promise<Shown[]> {
  const { resources } = await container.items.readAll<Shown>().fetchAll();
  return resources
    .map(({ id, pk, value, _etag, _ts }) => ({
      id,
      pk,
      _etag,
      _ts,
      ...(value === undefined ? {} : { value }),
    }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** What every level promises once the troubles are over; then every outcome is known. */
function judgeEnd(history: History, shown: readonly (readonly Shown[])[]): void {
  const { additions, changes, outcomes, registers } = history;
  const [first = []] = shown;
  for (const other of shown.slice(1)) expect(other, 'all regions show the same').toEqual(first);

  const found = new Map(first.map((item) => [item.id, item.value]));
  const elements = [...found.keys()].filter((name) => name.startsWith('element-'));
  const { lost, unexpected, duplicated } = checkSet(additions, elements);
  expect({ lost, unexpected, duplicated }).toEqual({ lost: [], unexpected: [], duplicated: [] });
  const values = new Set(registers.flatMap(({ kind, value }) => (kind === 'read' ? (value ?? []) : [])));
  const halves = [...values].filter((value) => !found.has(`element-${value}`));
  expect(halves, 'transactions that were seen are there whole').toEqual([]);
  const missing = changes.filter(
    ({ element, value, isAcknowledged }) => isAcknowledged === true && found.get(element) !== value,
  );
  expect(missing, 'changes that were acknowledged').toEqual([]);
  history.settle(new Set(elements));

  const forbidden = [...outcomes.keys()].filter((name) => name.endsWith(' 403'));
  expect(forbidden, 'wrong clocks make nobody a stranger').toEqual([]);
}

/** Queries are reads like others: held to the level, and shown whole transactions. */
function judgeQueries({ level, habits, staleMsMax }: World, history: History, end: readonly Shown[]): void {
  const { acknowledged, surveys, swaps } = history;
  const startMs = performance.now();
  const last = [...new Set(end.map(({ pk }) => pk))].map((pk) => {
    const elements = end.filter((item) => item.pk === pk).map(({ id }) => id);
    return { pk, session: 'the end', startMs, endMs: startMs, elements, registers: new Map() };
  });
  const { problems, vanished, staleMs } = judgeSurveys(acknowledged, [...surveys, ...last], swaps);
  console.log(`${level}: ${surveys.length} queries, at most ${Math.ceil(staleMs)} ms behind`);
  expect(problems).toEqual([]);
  expect(staleMs, 'how long an element was missed').toBeLessThanOrEqual(staleMsMax);
  // Only these send their tokens.
  if (habits.hops) expect(vanished, 'elements that a session had, and missed').toEqual([]);
}

/** The only checker here that can give up: the operations of the others would flatter the share. */
function judgeCompareAndSet(level: string, { swaps, registers }: History): void {
  const reads = level === 'Strong' ? registers.filter(({ kind }) => kind === 'read') : [];
  const { violations, operations, unknown } = judgeSwaps(swaps, reads);
  const share = unknown / operations;
  console.log(
    `${level}: ${(share * 100).toFixed(3)} % unknown, ${unknown} of ${operations} operations searched`,
  );
  expect(violations, 'registers whose swaps have no order').toEqual([]);
  expect(share, 'share of unknown').toBeLessThan(UNKNOWN_SHARE_LIMIT);
}

function judgeSessions({ sessions, causal, registers: observed }: History): void {
  // The history breaks what only Strong promises. Otherwise the checkers would have nothing to find.
  expect(linearizabilityViolation(observed), 'some reads were behind').toBeDefined();
  for (const operations of sessions.values()) expect(checkSession(operations, () => undefined)).toEqual([]);
  const registers = new Set(causal.map(({ key }) => key));
  for (const partition of new Set([...registers].map(partitionOf))) {
    const operations = causal.filter(({ key }) => partitionOf(key) === partition);
    // Clocks are wrong by more than hybrid clocks make good, so nobody promised one order of writes.
    expect(checkCausal(operations, { isTotallyOrdered: false })).toEqual([]);
  }
}

/** Causality is promised within a partition; items of one partition key are in one for certain. */
function partitionOf(key: string): number {
  return Number(key.replace('register-', '')) % 4;
}
