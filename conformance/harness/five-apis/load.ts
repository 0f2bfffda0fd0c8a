import { setTimeout as sleep } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import { writersOf } from './writers.mjs';

/**
 * Inserts through all five APIs, at the load balancer of each region. A client is created once, and sends its
 * next write only when the last has ended, so one that hangs or does not reconnect stops making progress.
 */
export class FiveApiLoad {
  readonly #clients;
  #serial: number;

  /** `serial` numbers the first id. */
  constructor(regions, serial = 0) {
    this.#serial = serial;
    this.#clients = regions.flatMap((region) =>
      Object.entries(writersOf(region)).map(([api, writer]) => ({
        ...{ name: `${api} in ${region.name}`, api, writer },
        ...{ acknowledged: [], errors: [], longestGapMs: 0 },
      })),
    );
  }

  async setUp(): Promise<void> {
    for (const { writer } of this.#clients.slice(0, 5)) await writer.create();
  }

  /** `pauseMs` is the mean time between two writes of one client. */
  async during(work: () => Promise<void>, pauseMs = 400): Promise<void> {
    let isOver = false;
    const loops = this.#clients.map(async (client) => {
      for (let lastMs = performance.now(); !isOver; await sleep(2 * pauseMs * Math.random())) {
        const id = `w${this.#serial++}`;
        try {
          await client.writer.write(id);
          client.acknowledged.push(id);
          client.longestGapMs = Math.max(client.longestGapMs, Math.round(performance.now() - lastMs));
          lastMs = performance.now();
        } catch (error) {
          client.errors.push(`${error.code ?? error.statusCode ?? error.message.split('.')[0]}`);
        }
      }
    });
    await work().finally(() => {
      isOver = true;
    });
    await Promise.all(loops);
  }

  /** Resolves when every client has had a write acknowledged that it began after this call. */
  async expectProgress(): Promise<void> {
    const first = this.#serial;
    const isStuck = ({ acknowledged }) => !(Number(acknowledged.at(-1)?.slice(1)) >= first);
    const stuck = () => this.#clients.filter(isStuck).map(({ name, errors }) => [name, errors.at(-1)]);
    await vi.waitFor(() => expect(stuck()).toEqual([]), { timeout: 90_000, interval: 200 });
  }

  /** Every client reads all that was acknowledged in its API, in any region. */
  async check(): Promise<void> {
    for (const { name, api, writer } of this.#clients) {
      const stored = new Set(await writer.list());
      const written = this.#clients.flatMap((one) => (one.api === api ? one.acknowledged : []));
      expect(
        written.filter((id) => !stored.has(id)),
        `lost writes of ${name}`,
      ).toEqual([]);
    }
  }

  /** The errors that reached the applications of these APIs. */
  errorsOf(...apis: string[]): string[] {
    return this.#clients.flatMap(({ name, api, errors }) =>
      apis.includes(api) ? errors.map((error) => `${name}: ${error}`) : [],
    );
  }

  /** One line for each client. */
  summary(): string[] {
    return this.#clients.map(
      ({ name, acknowledged, errors, longestGapMs }) =>
        `${name}: ${acknowledged.length} acknowledged, at most ${longestGapMs} ms apart; ` +
        `${errors.length} failed ${[...new Set(errors)].join(', ')}`,
    );
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(({ writer }) => writer.close()));
  }
}
