import { beforeEach, expect, test } from 'vitest';
import { createSimulatedClock } from '../../test/kit/simulated-clock.ts';
import type { Json } from '../base/index.ts';
import { type StartThread, sleep } from '../runtime/index.ts';
import { createScriptPool } from './script-pool.ts';
import { SCRIPT_LIMITS, type ScriptHost, type ScriptRun, type ScriptRunner } from './script-run.ts';
import type { StepResult } from './script-session.ts';
import type { StepRequest } from './script-thread.ts';
import { ThreadWaits } from './thread-waits.ts';

const runtime = createSimulatedClock();

let pool: ScriptRunner;
let threads: number;
/** How long a new thread takes before it receives messages. */
let startingMs: number;
/** The sources of the runs that reached a thread. */
let begun: string[];

/** Stands in for a sandbox: the source `asks` calls the collection once, `silent` never comes to an end. */
const startThread: StartThread = ({ onMessage }) => {
  threads += 1;
  const started = sleep(runtime, startingMs);
  return {
    post(message) {
      const { end, text } = message as StepRequest;
      const source = end === 'begin' ? (JSON.parse(text) as ScriptRun).source : undefined;
      if (source !== undefined) begun.push(source);
      if (source === 'silent') return;
      const report: Record<string, Json> = source === 'asks' ? { asked: [{ op: 'query' }] } : {};
      const result: StepResult = { report: { kind: 'report', report }, interruptsLeft: 1 };
      void started.then(() => onMessage(result));
    },
    end: () => undefined,
  };
};

beforeEach(() => {
  threads = 0;
  startingMs = 0;
  begun = [];
  pool = createScriptPool({ runtime, threadsMax: 1, startThread });
  return () => pool.close();
});

const run = (source: string, more: Partial<ScriptRun> = {}, host: ScriptHost = async () => []) =>
  pool.run({ kind: 'procedure', source, arguments: [], limits: SCRIPT_LIMITS, ...more }, host);

const BRIEF = { limits: { ...SCRIPT_LIMITS, timeMs: 30 } };

test('procedures that hold every thread can still call functions', async () => {
  const host: ScriptHost = async () => {
    expect(await run('ends', { kind: 'function' })).toMatchObject({ kind: 'done' });
    return [{ resource: undefined }];
  };
  const outcomes = await Promise.all([1, 2, 3].map(() => run('asks', {}, host)));
  expect(outcomes.map(({ kind }) => kind)).toEqual(['done', 'done', 'done']);
});

test('threads are started only for what is run', async () => {
  expect(threads).toBe(0);
  await run('ends');
  await run('ends', { kind: 'trigger' });
  expect(threads).toBe(1);
});

test('a run whose host does not answer times out, and frees its thread for the next', async () => {
  const stuck = run('asks', BRIEF, () => new Promise(() => undefined));
  const next = run('ends');
  expect(await stuck).toMatchObject({ kind: 'failed', reason: 'time' });
  expect(await next).toMatchObject({ kind: 'done' });
  expect(threads).toBe(1);
});

test('a host failure after the end of its run is harmless', async () => {
  const late = sleep(runtime, 60);
  const host = () => late.then(() => Promise.reject(new RangeError('late')));
  expect(await run('asks', BRIEF, host)).toMatchObject({ reason: 'time' });
  await late;
  await sleep(runtime, 1);
});

test('a run whose caller stops waiting before it has a thread never begins', async () => {
  const first = run(
    'asks',
    { limits: { ...SCRIPT_LIMITS, timeMs: 100 } },
    () => new Promise(() => undefined),
  );
  const waits = new ThreadWaits(runtime);
  const abandoned = run('abandoned', { endMs: runtime.monotonicMs() + 20, waits });
  const patient = run('patient', { limits: { ...SCRIPT_LIMITS, timeMs: 90 } });
  expect(await Promise.race([abandoned, first.then(() => 'first')])).toMatchObject({ reason: 'time' });
  expect(waits.ms).toBeGreaterThan(10);
  // Without `endMs`, the time limit counts from the first instruction.
  expect(await patient).toMatchObject({ kind: 'done' });
  expect(begun).toEqual(['asks', 'patient']);
});

test('a run times out even if its thread hangs, and that thread gets no other run meanwhile', async () => {
  const outcome = await Promise.race([run('silent', BRIEF), sleep(runtime, 500)]);
  expect(outcome).toMatchObject({ reason: 'time' });
  expect(await run('next', { endMs: runtime.monotonicMs() + 20 })).toMatchObject({ reason: 'time' });
  expect(begun).toEqual(['silent']);
  expect(await run('patient')).toMatchObject({ kind: 'done' });
  expect(threads).toBe(2);
});

test('a slow thread start does not count against a run’s time limit', async () => {
  startingMs = 200;
  const waits = new ThreadWaits(runtime);
  const hurried = run('hurried', { endMs: runtime.monotonicMs() + 20, waits });
  const patient = run('patient', { kind: 'function', limits: { ...SCRIPT_LIMITS, timeMs: 150 } });
  expect(await hurried).toMatchObject({ reason: 'time' });
  expect(waits.ms).toBeGreaterThan(0);
  expect(await patient).toMatchObject({ kind: 'done' });
  expect(await run('next')).toMatchObject({ kind: 'done' });
  expect(begun).toEqual(['patient', 'next']);
  expect(threads).toBe(2);
});
