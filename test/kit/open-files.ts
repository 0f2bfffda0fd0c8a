import { readdirSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';

/** Names, sorted, of the files that this process has open in a folder, deleted ones too. Linux only. */
export function openFilesIn(directory: string): string[] {
  const targets = readdirSync('/proc/self/fd').map((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`);
    } catch {
      // Closed meanwhile, as the listing's own always is.
      return '';
    }
  });
  const inside = targets.filter((target) => target.startsWith(`${directory}/`));
  return inside.map((target) => basename(target).replace(' (deleted)', '')).sort();
}
