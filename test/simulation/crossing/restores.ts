/** Backs the account up, and restores containers into it under new names while clients go on writing. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { BackupWriter, RestoreTarget, restoreIntoAccount, serveBackup } from '../../../src/backup/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { loadItems } from '../../../src/region/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../../src/runtime/index.ts';
import { DATABASES } from './clients.ts';
import type { World } from './world.ts';

const CONTAINERS = 2;
/** A region that crashes never answers. */
const TIMEOUT_MS = 12_000;
const onProgress = () => undefined;

export class Restores {
  /** `isComplete` is false if the restore warned that it may lack a region's writes. */
  readonly done: { name: string; as: string; atMs: number; isComplete: boolean }[] = [];
  readonly #world: World;
  readonly #folder = mkdtempSync(`${tmpdir()}/orrery-crossing-`);
  readonly #blobs = createFileBlobStore(createNodeDisk(), this.#folder);
  readonly #server;

  constructor(world: World) {
    const { regions } = world;
    const { directory, accountLog } = regions;
    const running = (name) => (world.serves(name) ? regions.region(name) : undefined);
    const deployment = {
      directory,
      regions: regions.names,
      status: async (name) => regions.statusOf(name),
      backup: async (name, request) => running(name)?.storage.backup(request),
      load: async (name, load) => running(name) && loadItems(running(name).engine, load),
    };
    this.#world = world;
    this.#server = { runtime: regions.runtime.forRegion('management'), deployment, accountLog };
  }

  backUp(): Promise<unknown> {
    return this.#runOutside(
      async (ask) => (await BackupWriter.open({ blobs: this.#blobs, ask, onProgress }, 'crossing')).pass(),
      (request) => serveBackup(this.#server, request),
    );
  }

  async restoreSome(atMs: number): Promise<void> {
    const { features, random, attempt } = this.#world;
    const { runtime } = this.#server;
    const target = new RestoreTarget(this.#server);
    const startMs = runtime.nowMs() - Math.floor(runtime.monotonicMs());
    const restorable = random.shuffled(features.filter(({ spansContainers }) => !spansContainers));
    for (const { name, api } of restorable.slice(0, CONTAINERS)) {
      const order = {
        database: DATABASES[api],
        container: name,
        as: `${name}restored`,
        atMs: startMs + atMs,
      };
      const tool = { runtime: createNodeRuntime(), disk: createNodeDisk(), read: (use) => use(this.#blobs) };
      const restoring = this.#runOutside(
        (ask) => restoreIntoAccount({ ...tool, order, ask, onProgress }),
        (piece) => target.serve(piece),
      );
      const result = await attempt('restore', restoring);
      const isComplete = !result?.warnings.some((warning) => warning.includes('may lack'));
      if (result === undefined) continue;
      this.done.push({ name, as: order.as, atMs, isComplete });
      this.#world.tell(`restored ${result.itemCount} items of ${name}. ${result.warnings.join('. ')}`);
    }
    target.stop();
  }

  close(): void {
    rmSync(this.#folder, { recursive: true });
  }

  /** Runs a tool on real files. Simulated time passes only while the server answers one of its requests. */
  async #runOutside(tool, serve) {
    const { runtime } = this.#world.regions;
    const requests = [];
    let wake: () => void;
    const ask = (request) =>
      new Promise((resolve, reject) => {
        requests.push({ request, resolve, reject });
        wake?.();
      });
    const result = tool(ask);
    for (;;) {
      const asked =
        requests.length > 0 ||
        new Promise((resolve) => {
          wake = resolve;
        });
      await runtime.standStill(Promise.race([result, asked]));
      if (requests.length === 0) return result;
      const { request, resolve, reject } = requests.shift();
      await this.#world.within(TIMEOUT_MS, serve(request)).then(resolve, reject);
    }
  }
}
