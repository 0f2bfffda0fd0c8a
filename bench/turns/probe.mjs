// Loaded into a server before its own code. From the message `watch` or `profile` until the next it notes the long
// turns of the event loop, and answers with their lengths. After `profile` it also names their causes.
import { openSync, readSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { PerformanceObserver } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';
import { groupByCause, LONG_MS, withoutCollections } from './causes.mjs';

const SAMPLE_US = 700;
/** Reading the thread's CPU after every short turn would keep the loop from looking idle. */
const UNREAD_MS_MAX = 0.1;

/** Returns a function that gives the milliseconds of CPU that this thread has used since its last call. */
function threadMeter() {
  const [file, text] = [openSync('/proc/thread-self/schedstat'), Buffer.alloc(64)];
  let beforeMs = 0;
  return () => {
    // This makes the kernel bring the running thread's count up to date.
    process.cpuUsage();
    const totalMs = Number.parseInt(text.latin1Slice(0, readSync(file, text, 0, text.length, 0)), 10) / 1e6;
    const usedMs = totalMs - beforeMs;
    beforeMs = totalMs;
    return usedMs;
  };
}

/** Returns a function that ends the watch, and gives the number of all turns and the long ones. */
function watchTurns() {
  const [long, usedMs] = [[], threadMeter()];
  let [count, unreadMs, lastMs, idleMs] = [0, 0, performance.now(), performance.nodeTiming.idleTime];
  let next;
  const note = () => {
    const [until, nowIdleMs] = [performance.now(), performance.nodeTiming.idleTime];
    const busyMs = until - lastMs - (nowIdleMs - idleMs);
    unreadMs += busyMs;
    if (unreadMs > UNREAD_MS_MAX) {
      const cpuMs = Math.min(busyMs, usedMs());
      if (cpuMs > LONG_MS) long.push({ from: lastMs, until, busyMs, cpuMs });
      unreadMs = 0;
    }
    [count, lastMs, idleMs] = [count + 1, until, nowIdleMs];
    next = setImmediate(note).unref();
  };
  usedMs();
  note();
  return () => {
    clearImmediate(next);
    return { count, long };
  };
}

/** Returns a function that stops the profiler, and gives the profile. */
async function startProfiler() {
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.setSamplingInterval', { interval: SAMPLE_US });
  await session.post('Profiler.start');
  return async () => {
    const { profile } = await session.post('Profiler.stop');
    // The profile counts on the monotonic clock, and `performance` from the start of the process.
    profile.startTime -= Number(process.hrtime.bigint()) / 1_000 - performance.now() * 1_000;
    return profile;
  };
}

async function begin(message) {
  const stopProfiler = message === 'profile' ? await startProfiler() : undefined;
  const collections = [];
  const observer = new PerformanceObserver((list) => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });
  const endWatch = watchTurns();
  process.once('message', async () => {
    const { count, long } = endWatch();
    observer.disconnect();
    const turns = withoutCollections(long, collections);
    const causes = stopProfiler && groupByCause(turns, await stopProfiler());
    process.once('message', begin);
    process.send({ count, lengthsMs: turns.map(({ workMs }) => workMs), causes });
  });
  process.send({});
}

if (isMainThread) {
  process.once('message', begin);
  process.channel?.unref();
}
