import { type Directory, mayDepose, writeRegions } from '../../account/index.ts';
import type { DrainOptions } from './drain.ts';

/** Before `lost` goes: keeps its terms and homes from moving to a write region that does not answer. */
export async function passOverSilent(
  {
    directory,
    hosts,
  }: Pick<DrainOptions, 'hosts'> & { readonly directory: Pick<Directory, 'state' | 'execute'> },
  lost: string,
): Promise<void> {
  const { state } = directory;
  const others = writeRegions(state).filter(({ name }) => name !== lost);
  if (!mayDepose(state) || state.shard !== undefined || others.length < 2) return;
  const statuses = await Promise.all(others.map(({ name }) => hosts.status(name)));
  const silent = others.filter((_, at) => statuses[at]?.isServing !== true);
  if (silent.length === 0) return;
  const regions = Object.fromEntries(silent.map(({ name }) => [name, 'silent'] as const));
  await directory.execute({ kind: 'setAbsent', regions });
}
