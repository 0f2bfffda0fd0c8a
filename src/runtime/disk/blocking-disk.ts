import * as fs from 'node:fs';
import { NodeBlockingFile } from './blocking-file.ts';
import type { BlockingFile, Disk, DiskFile } from './disk.ts';
import { createNodeDisk, openFlags } from './node-disk.ts';

/**
 * The disks of this machine, for a background thread. It reads, writes and syncs files itself: the thread
 * pool has a higher priority, and the log's syncs would queue there. `onMoved` gets each transfer's bytes.
 */
export function createBlockingDisk(onMoved: (bytes: number) => void): Disk {
  return {
    ...createNodeDisk(),
    open: async (path, mode, readers) => fileOf(fs.openSync(path, ...openFlags(mode, readers)), onMoved),
    openBlocking(path): BlockingFile {
      const file = new NodeBlockingFile(path);
      const readNow: BlockingFile['readNow'] = (position, length, target) => {
        onMoved(length);
        return file.readNow(position, length, target);
      };
      return {
        readNow,
        read: async (...all) => readNow(...all),
        size: () => file.size(),
        close: () => file.close(),
      };
    },
  };
}

function fileOf(descriptor: number, onMoved: (bytes: number) => void): DiskFile {
  const file: DiskFile = {
    async read(position, length) {
      const buffer = Buffer.allocUnsafe(length);
      return buffer.subarray(0, fs.readSync(descriptor, buffer, 0, length, position));
    },
    async write(position, chunks) {
      let at = position;
      for (const chunk of chunks) {
        for (let written = 0; written < chunk.length;)
          written += fs.writeSync(descriptor, chunk, written, chunk.length - written, at + written);
        at += chunk.length;
      }
      onMoved(at - position);
    },
    sync: async () => fs.fdatasyncSync(descriptor),
    writeDurably: (position, bytes) => file.write(position, [bytes]).then(file.sync),
    truncate: async (length) => fs.ftruncateSync(descriptor, length),
    size: async () => fs.fstatSync(descriptor).size,
    close: async () => fs.closeSync(descriptor),
  };
  return file;
}
