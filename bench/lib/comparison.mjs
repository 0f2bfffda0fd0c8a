// Server CPU per operation of an API, beside a peer in the same run.
import assert from 'node:assert/strict';
import { memory, processTree, proportionalMemoryMb } from '../../conformance/harness/process-figures.mjs';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { KINDS, printComparison } from './ratios.mjs';
import { number } from './report.mjs';
import { measureInRounds } from './rounds.mjs';

/** V8 needs about this many calls to compile the server's path. */
export const WARM_CALLS = 12_000;
/** A lone client doubles the cost of a small request to any Node.js server, so queries show both. */
const QUERY_CALLERS = [1, 32];

/** The targets of a comparison: the first of `servers`, the `peers`, then the baseline. `clientOf` may load data. */
export async function targetsOf(servers, clientOf, ...peers) {
  const targets = [];
  for (const server of servers) {
    const { name, pid, isBaseline } = server;
    targets.push({ name, pid, isBaseline, client: await clientOf(server) });
  }
  return [targets[0], ...peers, ...targets.slice(1)];
}

/** Gathers the figures of one workload, in the form that `ratios.mjs` describes. */
export class Comparison {
  #figures;
  #settings;

  /** @param {string} title @param {string} peer @param {import('../parts.mjs').Settings} settings */
  constructor(title, peer, settings, regions = 1) {
    this.#figures = { title, peer, regions, rows: [] };
    this.#settings = settings;
  }

  /** The figures of a comparison that cannot run. @param {string} reason */
  skip(reason) {
    return { ...this.#figures, skipped: reason };
  }

  /** As `skip` if Cassandra's server cannot start, and otherwise undefined. */
  skipWithoutCassandra() {
    return process.env.JAVA_17_HOME ? this.skipWithout('mvn') : this.skip('JAVA_17_HOME is not set');
  }

  /** As `skip` if a program is missing, and otherwise undefined. @param {string[]} programs */
  skipWithout(...programs) {
    const missing = programs.find((program) => folderOnPath(program) === undefined);
    return missing && this.skip(`${missing} is not on PATH`);
  }

  /**
   * Measures and saves a row for each operation.
   * @param {object[]} targets Orrery, the peer, and perhaps a bare server and a baseline.
   * @param {Record<string, Record<string, Function>>} operations By kind and name.
   * @param {object} options See `measureInRounds`. `threads` is the concurrency of a client that has its own.
   */
  async measure(targets, operations, { callers = 32, threads, ...options } = {}) {
    for (const [kind, named] of Object.entries(operations)) {
      assert(kind in KINDS, `${kind} is a kind of operation`);
      const isLoneQuery = kind === 'query' && callers === 1 && threads === undefined && !options.isWrite;
      for (const [name, operation] of Object.entries(named)) {
        if (!this.#settings.wants(name)) continue;
        for (const count of isLoneQuery ? QUERY_CALLERS : [callers]) {
          const rounds = await measureInRounds(targets, operation, {
            ...this.#settings,
            callers: count,
            ...options,
          });
          const last = targets.at(-1);
          const baseline = last.isBaseline ? { name: last.name, rounds: rounds.pop() } : undefined;
          const seconds = options.isWrite ? this.#settings.longSeconds : undefined;
          this.#figures.rows.push({ name, kind, callers: threads ?? count, seconds, rounds, baseline });
          await this.#settings.save(this.#figures);
        }
      }
    }
  }

  /** Prints and returns the figures, with the servers' memory. @param {object[]} targets @param {string[]} notes */
  finish([ours, peer], ...notes) {
    if (this.#figures.rows.length === 0) return this.skip('no row matches --rows');
    const { peakMb } = memory(ours.pid);
    // The peaks of PostgreSQL's processes would each count the shared buffers.
    const theirs =
      processTree(peer.pid).length > 1
        ? `ended with ${number(proportionalMemoryMb(peer.pid), 0)}`
        : `peaked at ${number(memory(peer.pid).peakMb, 0)}`;
    const used = `Orrery's resident memory peaked at ${number(peakMb, 0)} MB. ${peer.name} ${theirs} MB.`;
    const figures = { ...this.#figures, note: [...notes, used].join(' ') };
    printComparison(figures);
    return figures;
  }
}
