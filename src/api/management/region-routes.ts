/** Regions that come and go, and the write region that moves: what the management listener offers for it. */
import {
  displayedRegionName,
  findRegion,
  foldedRegionName,
  servingRegions,
  takesWrites,
} from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Deployment } from './deployment.ts';

/** All regions of the account: those that do their part first, by failover priority. */
export async function regionRows(deployment: Deployment): Promise<JsonObject[]> {
  const { state } = deployment.directory;
  const serving = servingRegions(state).map(({ name }) => name);
  return Promise.all(
    state.regions.map(async ({ name, phase }): Promise<JsonObject> => {
      const priority = serving.indexOf(name);
      return {
        region: name,
        status: phase ?? 'online',
        role: takesWrites(state, name) ? 'readWrite' : 'read',
        ...(priority < 0 ? {} : { failoverPriority: priority }),
        isRunning: (await deployment.status(name)) !== undefined,
      };
    }),
  );
}

/** Does what `action` says to the region of the body; gives what there is to tell. */
export async function changeRegion(
  deployment: Deployment,
  action: string,
  body: Json | undefined,
): Promise<JsonObject> {
  const region = regionOf(deployment, body);
  switch (action) {
    case 'add':
      await deployment.changes.add(region);
      break;
    case 'remove': {
      const isForced = isJsonObject(body) && body.force === true;
      const { isDrained } = await deployment.changes.remove(region, { isForced });
      return { region, status: 'removed', isDrained };
    }
    case 'offline':
      await deployment.changes.takeOffline(region);
      break;
    case 'online':
      await deployment.changes.bringOnline(region);
      break;
    case 'failover':
      await deployment.changes.failOver(region);
      break;
  }
  const record = findRegion(deployment.directory.state, region);
  return { region, status: record === undefined ? 'removed' : (record.phase ?? 'online') };
}

/** The region as the account has it, however it was written. @throws DatabaseError `BadRequest` */
function regionOf({ directory }: Deployment, body: Json | undefined): string {
  const asked = isJsonObject(body) ? body.region : undefined;
  if (typeof asked !== 'string' || asked.trim() === '') {
    throw new DatabaseError('BadRequest', 'region must name a region.');
  }
  const folded = foldedRegionName(asked);
  const known = directory.state.regions.find(({ name }) => foldedRegionName(name) === folded);
  return known?.name ?? displayedRegionName(asked);
}
