// What the processes of bench/large.mjs use during one phase.
import { readFileSync } from 'node:fs';
import { cpuSeconds, ownCpuSeconds, processTree } from '../../conformance/harness/process-figures.mjs';

const SAMPLE_MS = 500;

export class Meter {
  /** By pid. A process that has ended keeps its last reading until the next phase. */
  #processes = new Map();
  #timer = setInterval(() => this.#sample(false), SAMPLE_MS).unref();
  #peaks = {};
  #startMs = 0;

  /** Counts the CPU of a process, and PostgreSQL's with its children. With a `name`, also notes its memory. */
  watch(pid, group, name) {
    if (!this.#processes.has(pid)) this.#processes.set(pid, { group, name, first: 0, last: 0 });
  }

  /** Call before processes are stopped. */
  sample() {
    this.#sample(true);
  }

  begin() {
    this.sample();
    for (const one of this.#processes.values()) one.first = one.last;
    this.#peaks = {};
    this.#startMs = performance.now();
  }

  /** Since `begin`: seconds, CPU seconds by group, and each named process's peak of resident MiB. */
  read() {
    this.sample();
    const cpu = {};
    for (const { group, first, last } of this.#processes.values())
      if (last > first) cpu[group] = (cpu[group] ?? 0) + last - first;
    return { seconds: (performance.now() - this.#startMs) / 1000, cpu, peakMib: { ...this.#peaks } };
  }

  close() {
    clearInterval(this.#timer);
  }

  #sample(withChildren) {
    for (const [pid, one] of this.#processes) {
      const isTree = withChildren && one.group === 'postgres';
      one.last = Math.max(one.last, isTree ? cpuSeconds(processTree(pid)) : ownCpuSeconds(pid));
      const mib = one.name && residentMib(pid);
      if (mib) this.#peaks[one.name] = Math.max(this.#peaks[one.name] ?? 0, mib);
    }
  }
}

function residentMib(pid) {
  try {
    return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))[1]) / 1024;
  } catch {
    // It has ended.
    return undefined;
  }
}
