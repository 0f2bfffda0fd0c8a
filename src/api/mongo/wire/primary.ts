/** Chooses the region that drivers see as the primary. */
import { foldedRegionName, writeRegions } from '../../../account/index.ts';
import type { ApiContext } from '../../protocol/index.ts';

type View = Pick<ApiContext, 'engine' | 'isRegionDown'>;

/** A region that answers is up, whatever its deployment has last heard of it. */
export function isDown({ engine, isRegionDown }: View, region: string): boolean {
  return region !== engine.region && isRegionDown?.(region) === true;
}

/** The write regions that are up, by priority. */
export function runningWriters(view: View): string[] {
  return writeRegions(view.engine.account).flatMap(({ name }) => (isDown(view, name) ? [] : name));
}

/** The running write region that is named after the last `@` of `appName`, or else the first. */
export function primaryAmong(writers: readonly string[], appName: string | undefined): string | undefined {
  const preferred = foldedRegionName(appName?.split('@').slice(1).at(-1) ?? '');
  return writers.find((name) => foldedRegionName(name) === preferred) ?? writers[0];
}
