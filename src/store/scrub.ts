/** Verifies whole files, to find damage before a read needs the bytes. */
import type { BlockHandle } from './files/block.ts';
import type { RunFile } from './files/run-file.ts';
import { returnBuffer, takeBuffer } from './files/spare-buffers.ts';
import type { RunSet } from './run-set.ts';
import { filesOf } from './runs.ts';
import { StoreDamagedError } from './store.ts';

const READ_BYTES = 128 << 10;

type Pace = (bytes: number) => Promise<boolean>;

/** See `StoreFiles.scrub`. */
export async function scrub(set: RunSet, pace: Pace): Promise<void> {
  let isStopped = false;
  for (const file of filesOf(set.runs)) {
    const isWanted = () => !isStopped && set.has(file);
    const paceFile = async (bytes: number) => {
      isStopped ||= !(await pace(bytes));
      return isWanted();
    };
    // Another failure, such as a lack of descriptors, says nothing about the file.
    const note = (error: unknown) => {
      if (isWanted() && error instanceof StoreDamagedError) set.damage.note(file, error);
    };
    if (isWanted() && (await paceFile(0))) await verifyFile(file, paceFile, note).catch(note);
  }
}

/**
 * Reads every byte of a file from the disk, while `pace` says so. It goes on after a damaged data block,
 * unless `onDamage` throws. @throws StoreDamagedError for other damage.
 */
export async function verifyFile(file: RunFile, pace: Pace, onDamage: (error: unknown) => void) {
  for (const handles of readsOf(file)) {
    const { offset } = handles[0] as BlockHandle;
    const length = handles.reduce((sum, handle) => sum + handle.length, 0);
    if (!(await pace(length))) return;
    const bytes = takeBuffer(length);
    await file.folder.read(file.name, { offset, length }, bytes);
    for (const handle of handles) {
      try {
        file.verify(bytes, handle.offset - offset, handle);
      } catch (error) {
        onDamage(error);
      }
    }
    returnBuffer(bytes);
  }
}

/** Verifies the root and the index blocks, and yields groups of adjacent data blocks. */
function* readsOf(file: RunFile): Generator<BlockHandle[], undefined> {
  const root = file.readRoot();
  for (let outer = 0; outer < root.count; outer++) {
    const index = file.readBlock(root.handle(outer));
    for (let place = 0; place < index.count;) {
      const end = index.handle(place).offset + READ_BYTES;
      const handles: BlockHandle[] = [];
      while (place < index.count && index.handle(place).offset < end) handles.push(index.handle(place++));
      yield handles;
    }
  }
}
