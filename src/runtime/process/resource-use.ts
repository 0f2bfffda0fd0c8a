import { statfs } from 'node:fs/promises';
import { folderBytes } from '../disk/folder-size.ts';
import type { ResourceUse } from '../runtime.ts';

/** Adding up a folder's files takes at most this share of the time, and happens at most this often. */
const WALK_SHARE = 0.01;
const WALK_MS_MIN = 5000;

interface Walk {
  use: Pick<ResourceUse, 'diskBytes' | 'freeBytes'>;
  nextMs: number;
}

const walks = new Map<string, Walk>();

/** See `Runtime.resourceUse`. */
export function resourceUse(folder: string): ResourceUse {
  const walk = walks.getOrInsert(folder, { use: {}, nextMs: 0 });
  if (performance.now() >= walk.nextMs) void measure(folder, walk);
  const { user, system } = process.cpuUsage();
  const [cpuMs, uptimeMs] = [(user + system) / 1000, performance.now()];
  return { cpuMs, uptimeMs, residentBytes: process.memoryUsage.rss(), ...walk.use };
}

async function measure(folder: string, walk: Walk): Promise<void> {
  const startMs = performance.now();
  walk.nextMs = Number.POSITIVE_INFINITY;
  const diskBytes = await folderBytes(folder, /./, Number.POSITIVE_INFINITY);
  const system = await statfs(folder).catch(() => undefined);
  walk.use = { diskBytes, freeBytes: system && system.bavail * system.bsize };
  walk.nextMs = startMs + Math.max(WALK_MS_MIN, (performance.now() - startMs) / WALK_SHARE);
}
