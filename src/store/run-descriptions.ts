/** Runs as plain values, for a job that reads their files by itself. The caller keeps the runs pinned. */
import type { JobContext } from '../runtime/index.ts';
import { RunFile } from './files/run-file.ts';
import { RunFolder } from './files/run-folder.ts';
import { type Extent, type KeyRange, placesOf, type Runs, runOf } from './runs.ts';

/** A job reads each index block once, so it keeps only the current ones. */
const CACHE_BYTES = 1 << 20;

export interface ExtentDescription extends KeyRange {
  readonly name: string;
  readonly size: number;
  readonly bytes: number;
}

export interface RunsDescription {
  readonly directory: string;
  readonly runs: readonly { readonly id: number; readonly extents: readonly ExtentDescription[] }[];
}

export function describeExtent({ from, to, bytes, file }: Extent): ExtentDescription {
  return { from, to, bytes, name: file.name, size: file.size };
}

/** Leaves out the extents that lie outside `range`, but no run. */
export function describeRuns({ directory }: RunFolder, runs: Runs, range: KeyRange): RunsDescription {
  const described = runs.map(({ id, extents }) => ({
    id,
    extents: extents.slice(...placesOf(extents, range)).map(describeExtent),
  }));
  return { directory, runs: described };
}

/** Takes each file from `files`, and adds those that it lacks. */
export function extentsOf(
  descriptions: readonly ExtentDescription[],
  folder: RunFolder,
  files: Map<string, RunFile>,
): Extent[] {
  return descriptions.map(({ from, to, bytes, name, size }) => {
    const file = files.get(name) ?? new RunFile(folder, name, size);
    files.set(name, file);
    return { from, to, file, bytes };
  });
}

/** Opens the described runs for the time of `work`. */
export async function withRuns<T>(
  { directory, runs }: RunsDescription,
  { runtime, disk }: JobContext,
  work: (runs: Runs, folder: RunFolder) => Promise<T>,
): Promise<T> {
  const folder = new RunFolder({ runtime, disk, directory }, CACHE_BYTES);
  const files = new Map<string, RunFile>();
  try {
    const opened = runs.map(({ id, extents }) => runOf(id, extentsOf(extents, folder, files)));
    return await work(opened, folder);
  } finally {
    folder.close();
  }
}
