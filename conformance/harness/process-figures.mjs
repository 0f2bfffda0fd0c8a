// What the kernel tells of a process and its children.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';

/** Ticks of /proc/PID/stat; 100 on every Linux that Node.js supports. */
const TICKS_PER_SECOND = 100;

/** `pid`, which may be a list, and all its living descendants. */
export function processTree(pid) {
  const children = new Map();
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue;
    const parent = statFields(name)?.[1];
    if (parent !== undefined) children.set(parent, [...(children.get(parent) ?? []), Number(name)]);
  }
  const tree = [pid].flat();
  for (const one of tree) tree.push(...(children.get(String(one)) ?? []));
  return tree;
}

/** Seconds of CPU, user and system, that the processes and their ended children have used so far. */
export function cpuSeconds(pids) {
  let ticks = 0;
  for (const pid of pids) {
    for (const field of statFields(pid)?.slice(11, 15) ?? []) ticks += Number(field);
  }
  return ticks / TICKS_PER_SECOND;
}

/**
 * Gives a function that returns the microseconds of CPU that a process tree has used since its last call. It reads
 * the scheduler's count for each thread, as ticks are too coarse for a short turn. A thread's time between the last
 * call and its end is lost.
 */
export function cpuMeter(pid) {
  const seenNs = new Map();
  return () => {
    let ns = 0;
    for (const [thread, totalNs] of processTree(pid).flatMap(threadTimes)) {
      ns += totalNs - (seenNs.get(thread) ?? 0);
      seenNs.set(thread, totalNs);
    }
    if (seenNs.size === 0) throw new Error('this kernel has no /proc/PID/task/TID/schedstat');
    return ns / 1_000;
  };
}

/** As `cpuMeter`, in ticks of 10 ms. It also counts ended threads, such as those of mongod's closed connections. */
export function tickMeter(pid) {
  let before = 0;
  return () => {
    const [earlier, now] = [before, cpuSeconds(processTree(pid))];
    before = now;
    return (now - earlier) * 1e6;
  };
}

function threadTimes(pid) {
  const unlessEnded = (read) => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  return unlessEnded(() => readdirSync(`/proc/${pid}/task`)).flatMap((thread) =>
    unlessEnded(() => [
      [thread, Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10)],
    ]),
  );
}

/** As `cpuSeconds`, for one process without its children. */
export function ownCpuSeconds(pid) {
  const [user = 0, system = 0] = statFields(pid)?.slice(11, 13) ?? [];
  return (Number(user) + Number(system)) / TICKS_PER_SECOND;
}

/**
 * Seconds so far, summed over the cores, in which this machine had work to do and its host ran something else
 * (steal time). 0 on a machine that is not virtual.
 */
export function stolenSeconds() {
  return Number(readFileSync('/proc/stat', 'latin1').split(/ +/, 9)[8]) / TICKS_PER_SECOND;
}

/** Megabytes: resident memory, its peak, and what of it now is private (not shared, not files). */
export function memory(pid) {
  const sum = { residentMb: 0, peakMb: 0, privateMb: 0 };
  for (const one of processTree(pid)) {
    const status = readFileSync(`/proc/${one}/status`, 'utf8');
    sum.residentMb += Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
    sum.peakMb += Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
    sum.privateMb += Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
  }
  return sum;
}

/**
 * Has the peaks of a process and its children begin at what they have now: `memory` tells the peak since. False where
 * the kernel cannot: Linux alone does.
 */
export function resetPeak(pid) {
  try {
    for (const one of processTree(pid)) writeFileSync(`/proc/${one}/clear_refs`, '5');
    return true;
  } catch {
    return false;
  }
}

/** Megabytes that processes share out among them: what several have counts once. */
export function proportionalMemoryMb(pid) {
  return processTree(pid).reduce((sum, one) => sum + proportionalKb(one) / 1024, 0);
}

function proportionalKb(pid) {
  try {
    return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0);
  } catch {
    // It has ended.
    return 0;
  }
}

/** Waits until a server, `pid`, has had nothing to do for `seconds`. A checkpoint can begin after seven. */
export async function settled(pid, seconds = 10, idleShare = 0.055) {
  let before = cpuSeconds(processTree(pid));
  for (let quietSeconds = 0; quietSeconds < seconds;) {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    const now = cpuSeconds(processTree(pid));
    quietSeconds = now - before < idleShare ? quietSeconds + 1 : 0;
    before = now;
  }
}

/** Fields of /proc/PID/stat from the state on: the name before it may hold spaces and parentheses. */
function statFields(pid) {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return text.slice(text.lastIndexOf(')') + 2).split(' ');
  } catch {
    return undefined;
  }
}
