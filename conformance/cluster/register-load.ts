import { setTimeout as sleep } from 'node:timers/promises';
import type { Container } from '@azure/cosmos';
import { expect } from 'vitest';
import { type HistoryLine, operationsOf } from '../../test/checkers/history-file.ts';
import { COMPARE_AND_SET, checkLinearizable } from '../../test/checkers/linearizability.ts';
import { REFUSALS } from '../../test/kit/cluster-history.ts';
import { until } from './real-cluster.ts';
import { clientAt, statusOf } from './sdk-load.ts';

const KEYS = ['cas-0', 'cas-1', 'cas-2', 'cas-3'];
/** The mean time between two operations of one client. */
const PAUSE_MS = 150;
/** Each write with an unknown outcome doubles the checker's search, so a client that meets one waits. */
const BACK_OFF_MS = 3_000;
const STATES_MAX = 2_000_000;

interface Target {
  readonly region: string;
  readonly container: Container;
}

/** Reads, writes and compare-and-set by etag on a few items at Strong, from a client at every node. */
export class RegisterLoad {
  readonly lines: HistoryLine[] = [];
  readonly #targets: Target[];
  /** The node that last took a write. Nodes of read regions refuse them. */
  #writer: Target;
  #lastValue = 0;

  constructor(nodes) {
    this.#targets = nodes.map(({ region, host, ports }) => ({
      region,
      container: clientAt(`http://${host}:${ports.sql}/`).database('d').container('c'),
    }));
    [this.#writer] = this.#targets;
  }

  /** Goes on after `work` until every kind of operation, and every region, has had a success. */
  async during(work: () => Promise<void>): Promise<void> {
    let isOver = false;
    const clients = this.#targets.map(async (target) => {
      for (; !isOver; await sleep(2 * PAUSE_MS * Math.random())) await this.#step(target);
    });
    await work()
      .then(() => until(() => this.#isVaried()))
      .finally(() => {
        isOver = true;
      });
    await Promise.all(clients);
  }

  check(): void {
    for (const key of KEYS)
      expect(checkLinearizable(operationsOf(this.lines, key), COMPARE_AND_SET, STATES_MAX), key).toBe(
        'linearizable',
      );
  }

  #isVaried(): boolean {
    const done = this.lines.filter(({ outcome }) => outcome === 'ok');
    return (
      ['read', 'write', 'cas'].every((op) => done.some((line) => line.op === op)) &&
      this.#targets.every(({ region }) => done.some((line) => line.region === region))
    );
  }

  /** A client reads in its own region, and sends half of its writes to the write region. */
  async #step(own: Target): Promise<void> {
    const key = KEYS[Math.floor(Math.random() * KEYS.length)];
    const draw = Math.random();
    const target = Math.random() < 0.5 ? own : this.#writer;
    if (draw < 0.15) return this.#write(target, key);
    const seen = await this.#read(own, key);
    if (draw < 0.5 || seen === undefined) return;
    // Time for another client to come in between.
    await sleep(PAUSE_MS * Math.random());
    await this.#write(target, key, seen);
  }

  async #read({ region, container }: Target, key: string) {
    const invokeMs = performance.now();
    const answer = await container
      .item(key, key)
      .read()
      .catch((error) => error);
    const outcome = [200, 404].includes(statusOf(answer)) ? 'ok' : 'failed';
    const value = answer.resource?.value ?? null;
    this.lines.push({ key, region, op: 'read', value, invokeMs, returnMs: performance.now(), outcome });
    return answer.resource;
  }

  /** With `seen`, the item must still have its etag. */
  async #write(target: Target, key: string, seen?: { value: number; _etag: string }): Promise<void> {
    const { region, container } = target;
    const item = { id: key, value: ++this.#lastValue };
    const invokeMs = performance.now();
    const writing = seen
      ? container
          .item(key, key)
          .replace(item, { accessCondition: { type: 'IfMatch', condition: seen._etag } })
      : container.items.upsert(item);
    const outcome = outcomeOf(await writing.catch((error) => error));
    this.lines.push({
      key,
      region,
      op: seen ? 'cas' : 'write',
      value: item.value,
      expected: seen?.value,
      invokeMs,
      returnMs: outcome === 'unknown' ? null : performance.now(),
      outcome,
    });
    if (outcome === 'ok') this.#writer = target;
    if (outcome === 'unknown') await sleep(BACK_OFF_MS);
  }
}

function outcomeOf(answer): HistoryLine['outcome'] {
  const status = statusOf(answer);
  if (status === 200 || status === 201) return 'ok';
  if (status === 412) return 'mismatch';
  return REFUSALS.includes(status) || ['ECONNREFUSED', 'EHOSTUNREACH'].includes(answer.code)
    ? 'failed'
    : 'unknown';
}
