/** Verifies whole files, to find damage before a read needs the bytes. */
import { type Cancel, sleep } from '../runtime/index.ts';
import type { BlockHandle } from './files/block.ts';
import type { RunFile } from './files/run-file.ts';
import { returnBuffer, takeBuffer } from './files/spare-buffers.ts';
import type { RunSet } from './run-set.ts';
import { filesOf } from './runs.ts';
import { StoreDamagedError } from './store.ts';

const READ_BYTES = 128 << 10;
/** The pause before each read, which limits a scrub to about 4 MiB a second. */
const READ_PAUSE_MS = 32;
const PASS_PAUSE_MS = 60_000;

/** Verifies the files of an open store in slow passes, until it finds damage or is cancelled. */
export function scrub(set: RunSet, onDamage: (damage: StoreDamagedError) => void): Cancel {
  const { runtime } = set.folder;
  let isStopped = false;
  const verify = async (file: RunFile): Promise<void> => {
    const isWanted = () => !isStopped && set.has(file);
    try {
      if (isWanted()) await verifyFile(file, () => sleep(runtime, READ_PAUSE_MS).then(isWanted));
    } catch (error) {
      // Another failure, such as a lack of descriptors, says nothing about the file.
      if (!isWanted() || !(error instanceof StoreDamagedError)) return;
      isStopped = true;
      onDamage(error);
    }
  };
  const pass = async (): Promise<void> => {
    for (const file of filesOf(set.runs)) await verify(file);
    if (!isStopped) cancelTimer = runtime.after(PASS_PAUSE_MS, () => void pass());
  };
  let cancelTimer = runtime.after(PASS_PAUSE_MS, () => void pass());
  return () => {
    isStopped = true;
    cancelTimer();
  };
}

/** Reads every byte of a file from the disk, while `goesOn` says so. @throws StoreDamagedError */
export async function verifyFile(file: RunFile, goesOn: () => Promise<boolean>): Promise<void> {
  const reads = readsOf(file);
  while (await goesOn()) {
    const handles = reads.next().value;
    if (handles === undefined) return;
    const { offset } = handles[0] as BlockHandle;
    const length = handles.reduce((sum, handle) => sum + handle.length, 0);
    const bytes = takeBuffer(length);
    await file.folder.read(file.name, { offset, length }, bytes);
    for (const handle of handles) file.verify(bytes, handle.offset - offset, handle);
    returnBuffer(bytes);
  }
}

/** Verifies the root and the index blocks, and yields groups of adjacent data blocks. */
function* readsOf(file: RunFile): Generator<BlockHandle[], undefined> {
  const root = file.readRoot();
  for (let outer = 0; outer < root.count; outer++) {
    const index = file.readBlock(root.handle(outer));
    for (let place = 0; place < index.count; ) {
      const end = index.handle(place).offset + READ_BYTES;
      const handles: BlockHandle[] = [];
      while (place < index.count && index.handle(place).offset < end) handles.push(index.handle(place++));
      yield handles;
    }
  }
}
