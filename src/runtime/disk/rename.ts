/** Windows refuses to rename over a file that is open, and virus scanners open each new file for a moment. */
import * as fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

const ATTEMPTS = 40;
const PAUSE_MS = 50;

function mayRetry(error: unknown, attempt: number): boolean {
  const isHeld = ['EPERM', 'EACCES', 'EBUSY'].includes(Object(error).code);
  return process.platform === 'win32' && isHeld && attempt < ATTEMPTS;
}

export async function renameFile(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await fs.promises.rename(from, to);
    } catch (error) {
      if (!mayRetry(error, attempt)) throw error;
    }
    await pause(PAUSE_MS);
  }
}

export function renameFileBlocking(from: string, to: string): void {
  for (let attempt = 1; ; attempt++) {
    try {
      fs.renameSync(from, to);
      return;
    } catch (error) {
      if (!mayRetry(error, attempt)) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
  }
}
