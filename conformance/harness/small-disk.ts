import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, rmSync, statfsSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { makeDataFolder } from './server-process.ts';

const UNSHARE = ['--user', '--map-root-user', '--mount'];
const MOUNT = 'mount -t tmpfs -o size="$1"m tmpfs "$0" && echo mounted && cat';

/** Whether the system lets this user mount a tmpfs in a namespace of their own. */
export const CAN_MOUNT =
  spawnSync('unshare', [...UNSHARE, 'sh', '-c', MOUNT, import.meta.dirname, '1']).status === 0;

/** A file system that lasts for one test. A server sees `data` on it when started through `launcher`. */
export async function mountSmallDisk(mebibytes: number) {
  const folder = await makeDataFolder();
  const holder = spawn('unshare', [...UNSHARE, 'sh', '-c', MOUNT, folder, String(mebibytes)]);
  onTestFinished(() => void holder.stdin.end());
  await once(holder.stdout, 'data');
  const mount = `/proc/${holder.pid}/root${folder}`;
  const freeBytes = () => statfsSync(mount).bavail * statfsSync(mount).bsize;
  return {
    data: `${folder}/data`,
    /** The same folder for this process. */
    dataHere: `${mount}/data`,
    launcher: ['nsenter', '--target', String(holder.pid), '--user', '--mount', '--preserve-credentials'],
    /** Takes all free space with a file that is not the server's. */
    fill() {
      try {
        appendFileSync(`${mount}/filler`, Buffer.alloc(freeBytes()));
      } catch (error) {
        if (error.code !== 'ENOSPC') throw error;
      }
    },
    makeRoom: () => rmSync(`${mount}/filler`),
  };
}
