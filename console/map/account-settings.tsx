import { manage } from '../api/http.ts';
import { provider } from '../api/provider.ts';
import type { Account, Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { Button } from '../ui/parts.tsx';

const LEVELS: Record<string, string> = {
  Strong: 'Reads see the latest acknowledged write. Needs a single write region.',
  BoundedStaleness: 'Reads lag by at most a number of writes and a time.',
  Session: 'Each client reads its own writes, in order.',
  ConsistentPrefix: 'Reads may lag, but never see writes out of order.',
  Eventual: 'Reads may lag, and all regions converge.',
};

function askForConsistency({ consistency }: Account): void {
  ask({
    title: 'Change the consistency level',
    action: 'Apply',
    initial: {
      level: consistency.level,
      writes: String(consistency.stalenessOperations),
      seconds: String(consistency.stalenessSeconds),
    },
    fields: ({ level }) => [
      { name: 'level', label: 'Level', options: Object.keys(LEVELS), hint: LEVELS[level] },
      level === 'BoundedStaleness' && { name: 'writes', label: 'Maximum lag in writes', type: 'number' },
      level === 'BoundedStaleness' && { name: 'seconds', label: 'Maximum lag in seconds', type: 'number' },
    ],
    run: ({ level, writes, seconds }) =>
      manage('PATCH', 'account', {
        consistency: { level, stalenessOperations: Number(writes), stalenessSeconds: Number(seconds) },
      }),
  });
}

function askForWriteMode({ multipleWriteRegions, regions }: Account): void {
  ask({
    title: multipleWriteRegions ? 'Switch to one write region?' : 'Accept writes in all regions?',
    text: multipleWriteRegions
      ? `Only ${regions[0]} will accept writes. You can then fail over to another region.`
      : "Each container's policy will resolve concurrent writes to one item.",
    action: 'Switch',
    run: () => provider('PATCH', '', { properties: { enableMultipleWriteLocations: !multipleWriteRegions } }),
  });
}

function askForFailover({ automaticFailover }: Account): void {
  ask({
    title: `Turn automatic failover ${automaticFailover ? 'off' : 'on'}?`,
    text: 'With it, the next region by priority takes over when the write region or a home is down.',
    action: 'Apply',
    run: () => manage('PATCH', 'account', { automaticFailover: !automaticFailover }),
  });
}

/** The settings that hold for all regions. */
export function AccountSettings({ topology: { account, regions } }: { topology: Topology }) {
  const writers = regions.filter(({ role }) => role !== 'read').length;
  const several =
    writers < account.regions.length
      ? `Writes in ${writers} of ${account.regions.length} regions`
      : 'All regions write';
  const settings = [
    ['Consistency', account.consistency.level, askForConsistency],
    ['Write mode', account.multipleWriteRegions ? several : `${account.regions[0]} writes`, askForWriteMode],
    ['Automatic failover', account.automaticFailover ? 'On' : 'Off', askForFailover],
  ] as const;
  return (
    <div class="columns">
      {settings.map(([name, value, change]) => (
        <div key={name} class="card row setting">
          <div class="grow">
            <small class="muted">{name}</small>
            <h2>{value}</h2>
          </div>
          <Button kind="quiet" label={`Change ${name.toLowerCase()}`} onClick={() => change(account)}>
            Change
          </Button>
        </div>
      ))}
    </div>
  );
}
