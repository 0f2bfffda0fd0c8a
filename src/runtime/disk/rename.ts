/** Windows refuses to rename over a file that is open, and virus scanners open each new file for a moment. */

import * as fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { retry } from '../clock/retry.ts';

const ATTEMPTS = 40;
const PAUSE_MS = 50;

function mayRetry(error: unknown, attempt: number): boolean {
  const isHeld = ['EPERM', 'EACCES', 'EBUSY'].includes(Object(error).code);
  return process.platform === 'win32' && isHeld && attempt < ATTEMPTS;
}

export function renameFile(from: string, to: string): Promise<void> {
  return onceReleased(() => fs.promises.rename(from, to));
}

/** Repeats a rename or a deletion while another program has the file open. */
export function onceReleased(change: () => Promise<void>): Promise<void> {
  let attempt = 0;
  return retry(change, (error) => (mayRetry(error, ++attempt) ? pause(PAUSE_MS) : undefined));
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
