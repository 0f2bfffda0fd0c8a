import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { environment } from '../config/index.ts';

/**
 * Set-ups for the older emulator, such as Aspire's, mount their volume at /tmp/cosmos/appdata. Returns the
 * data directory in that volume, or else a note if the volume stays unused.
 */
export function classicVolume(env: ReturnType<typeof environment>): { data?: string; note?: string } {
  const volume = join(tmpdir(), 'cosmos/appdata');
  const isWanted = env.AZURE_COSMOS_EMULATOR_ENABLE_DATA_PERSISTENCE?.toLowerCase() === 'true';
  if (!isWanted || !existsSync(volume) || statSync(volume).dev === statSync(dirname(volume)).dev) return {};
  // The image sets /data. Another folder is the user's choice, and so is one that has an account.
  const given = env.ORRERY_DATA;
  if (given && (given !== '/data' || existsSync(`${given}/account`)))
    return { note: `the volume at ${volume} is unused: the data stays in ${given}` };
  try {
    accessSync(volume, constants.W_OK);
    return { data: join(volume, 'orrery') };
  } catch {
    return { note: `the volume at ${volume} is unused: this user may not write to it` };
  }
}
