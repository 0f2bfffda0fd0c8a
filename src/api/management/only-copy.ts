import { isJsonObject, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Deployment } from './deployment.ts';

/**
 * Guards a wipe, whose request has `body`.
 * @throws DatabaseError `Conflict` unless the request has `"force": true`, or another region has the data.
 */
export async function demandOtherCopy(
  deployment: Pick<Deployment, 'directory' | 'status' | 'damage'>,
  region: string,
  body: Json | undefined,
): Promise<void> {
  if (isJsonObject(body) && body.force === true) return;
  const { regions, foundingRegions, wiped = [] } = deployment.directory.state;
  for (const { name, origin, phase } of regions) {
    if (name === region || phase === 'joining' || wiped.includes(name)) continue;
    if (deployment.damage(name) !== undefined) continue;
    // A region with a later origin began empty, and has caught up only if it serves.
    if (origin <= foundingRegions.length || (await deployment.status(name))?.isServing) return;
  }
  throw new DatabaseError(
    'Conflict',
    `No other region is known to have the data of '${region}', so a wipe could delete the only copy. ` +
      (regions.length > 1 ? 'Start the other regions first. ' : '') +
      'If its files are damaged, stop the server and run orrery salvage with its --data. ' +
      'To delete the data, give --force.',
  );
}
