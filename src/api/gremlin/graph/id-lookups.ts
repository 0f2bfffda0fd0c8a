/**
 * Serves concurrent `g.V(id)` lookups with one scan. Opening a scan costs time for each unflushed item, which
 * would dominate a bulk load of `g.V(a).addE(label).to(g.V(b))`.
 */
import type { ContainerPath, ScanRequest } from '../../../engine/index.ts';
import type { ApiContext } from '../../protocol/index.ts';

const BATCH_BYTES_MAX = 8 * 2 ** 20;

interface Found {
  readonly rows: Map<string, Buffer[]>;
  readonly charge: number;
}

export class IdLookups {
  readonly #context: ApiContext;
  /** Per container, the batch whose scan has not begun. A lookup therefore sees all earlier writes. */
  readonly #open = new Map<string, { readonly ids: string[]; readonly found: Promise<Found | undefined> }>();

  constructor(context: ApiContext) {
    this.#context = context;
  }

  /** The items with an id, and a share of the charge. Undefined if the batch is too large to hold. */
  async find(path: ContainerPath, id: string): Promise<{ rows: Buffer[]; charge: number } | undefined> {
    const key = `${path.database}/${path.container}`;
    const ids: string[] = [];
    const batch = this.#open.get(key) ?? { ids, found: this.#scan(key, path, ids) };
    this.#open.set(key, batch);
    batch.ids.push(id);
    const found = await batch.found;
    return found && { rows: found.rows.get(id) ?? [], charge: found.charge / batch.ids.length };
  }

  async #scan(key: string, path: ContainerPath, ids: string[]): Promise<Found | undefined> {
    await new Promise<void>((resolve) => this.#context.runtime.soon(resolve));
    this.#open.delete(key);
    const rows = new Map(ids.map((id): [string, Buffer[]] => [id, []]));
    let request: ScanRequest = {
      path,
      filter: { kind: 'in', path: ['id'], values: [...rows.keys()] },
      itemCountMax: 1_000,
    };
    for (let bytes = 0, charge = 0; bytes < BATCH_BYTES_MAX; ) {
      const page = await this.#context.engine.items.scan(request);
      charge += page.charge;
      for (const row of page.rows) {
        bytes += row.length;
        rows.get(JSON.parse(row.toString()).id)?.push(row);
      }
      if (page.continuation === undefined) return { rows, charge };
      request = { ...request, continuation: page.continuation };
    }
    return undefined;
  }
}
