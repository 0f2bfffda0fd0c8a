/**
 * Limits the concurrent scans of a graph, and serves concurrent `g.V(id)` lookups with one scan. Opening a
 * scan takes a snapshot of the store, which would dominate a bulk load of edges.
 */

import { FieldExtractor } from '../../../base/index.ts';
import type { ContainerPath, ScanRequest, ScanResult } from '../../../engine/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { scanPages } from '../../protocol/index.ts';

const BATCH_BYTES_MAX = 8 * 2 ** 20;
const CONCURRENT_SCANS = 8;

const keyOf = ({ database, container }: ContainerPath): string => `${database}/${container}`;

interface Found {
  readonly rows: Map<string, Buffer[]>;
  readonly charge: number;
}

export class ScanScheduler {
  readonly #context: ApiContext;
  /**
   * For each container, the batch of ids whose scan has not begun. Only it takes new lookups, so each lookup
   * sees all earlier writes.
   */
  readonly #open = new Map<string, { readonly ids: string[]; readonly found: Promise<Found | undefined> }>();
  readonly #idReader = new FieldExtractor([['id']]);
  readonly #queues = new Map<string, { running: number; readonly waiting: (() => void)[] }>();

  constructor(context: ApiContext) {
    this.#context = context;
  }

  /** Reads one page. Time in the queue counts toward the traversal's deadline, not the engine's timeout. */
  async scan(request: ScanRequest): Promise<ScanResult> {
    const key = keyOf(request.path);
    const queue = this.#queues.get(key) ?? { running: 0, waiting: [] };
    this.#queues.set(key, queue);
    if (queue.running < CONCURRENT_SCANS) queue.running++;
    else await new Promise<void>((resolve) => queue.waiting.push(resolve));
    try {
      return await this.#context.engine.items.scan(request);
    } finally {
      const next = queue.waiting.shift();
      if (next !== undefined) next();
      else if (--queue.running === 0) this.#queues.delete(key);
    }
  }

  /**
   * The items with this id, and their share of the batch's charge. Undefined if the batch's result is too
   * large.
   */
  async findById(path: ContainerPath, id: string): Promise<{ rows: Buffer[]; charge: number } | undefined> {
    const key = keyOf(path);
    const ids: string[] = [];
    const batch = this.#open.get(key) ?? { ids, found: this.#scanIds(key, path, ids) };
    this.#open.set(key, batch);
    batch.ids.push(id);
    const found = await batch.found;
    return found && { rows: found.rows.get(id) ?? [], charge: found.charge / batch.ids.length };
  }

  async #scanIds(key: string, path: ContainerPath, ids: string[]): Promise<Found | undefined> {
    await new Promise<void>((resolve) => this.#context.runtime.soon(resolve));
    this.#open.delete(key);
    const rows = new Map(ids.map((id): [string, Buffer[]] => [id, []]));
    const request: ScanRequest = {
      path,
      filter: { kind: 'in', path: ['id'], values: [...rows.keys()] },
      itemCountMax: 1_000,
    };
    const found = { rows, charge: 0 };
    let bytes = 0;
    for await (const page of scanPages(this, request, { payer: found })) {
      for (const row of page.rows) {
        bytes += row.length;
        rows.get(this.#idReader.read(row).id as string)?.push(row);
      }
      if (bytes >= BATCH_BYTES_MAX && page.continuation !== undefined) return undefined;
    }
    return found;
  }
}
