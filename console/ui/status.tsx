/** What is wrong with the account, as every page shows it. */
import { manage } from '../api/http.ts';
import type { Fault, Topology } from '../api/types.ts';
import { regionHealth } from '../map/health.ts';
import { formatCount, formatMs } from './format.ts';
import { Badge, Button } from './parts.tsx';
import { href } from './state.ts';
import { perform } from './tasks.tsx';

const NAMED_MAX = 4;

/** The header's summary. A region counts as online only if it is healthy. */
export function Health({ topology }: { topology: Topology }) {
  const { regions, faults, firingAlerts } = topology;
  const states = regions.map((region) => regionHealth(region, topology));
  const online = states.filter(({ tone }) => tone === 'good').length;
  const others = new Set(states.filter(({ tone }) => tone !== 'good').map(({ text }) => text.toLowerCase()));
  const notes = [
    ...(others.size === 1 ? [`${regions.length - online} ${[...others]}`] : []),
    ...(others.size === 0 && faults?.length ? [formatCount(faults.length, 'fault')] : []),
    ...(firingAlerts.length > 0 ? [formatCount(firingAlerts.length, 'alert')] : []),
  ];
  const isBad = firingAlerts.length > 0 || states.some(({ tone }) => tone === 'bad');
  const tone = isBad ? 'bad' : others.size + notes.length > 0 ? 'warn' : 'good';
  return <Badge tone={tone}>{[`${online} of ${regions.length} online`, ...notes].join(' · ')}</Badge>;
}

function describe({ kind, region, from, to, ms, effect, match }: Fault): string {
  const link = `the link from ${from} to ${to}`;
  const texts: Record<string, string> = {
    isolate: `${region} is isolated`,
    pause: `${region} is paused`,
    skew: `the clock of ${region} is set wrong`,
    drift: `the clock of ${region} drifts`,
    cut: `${link} is cut`,
    delay: `${link} is delayed by ${formatMs(ms)}`,
    throttle: `${link} is throttled`,
    request: `requests${match?.container ? ` to ${match.container}` : ''} meet ${effect}`,
  };
  return texts[kind] ?? `${link} ${kind}s messages`;
}

function listOf(names: string[], separator = ', '): string {
  const more = names.length > NAMED_MAX ? [`and ${names.length - NAMED_MAX} more`] : [];
  return [...names.slice(0, NAMED_MAX), ...more].join(separator);
}

/** Injected faults, regions that are down, and firing alerts, each with its remedy. */
export function Trouble({ topology: { regions, faults, firingAlerts } }: { topology: Topology }) {
  const isPaused = (name: string) => faults?.some(({ kind, region }) => kind === 'pause' && region === name);
  const down = regions
    .filter(({ name, status, isRunning }) => status === 'online' && !isRunning && !isPaused(name))
    .map(({ name }) => name);
  if (!faults?.length && down.length + firingAlerts.length === 0) return null;
  const start = () => Promise.all(down.map((region) => manage('POST', 'faults/start', { region })));
  return (
    <section class="trouble stack" aria-label="Faults and alerts" aria-live="polite">
      {faults !== null && faults.length > 0 && (
        <div class="notice warn row">
          <span class="grow">
            <strong>{formatCount(faults.length, 'injected fault')}:</strong>{' '}
            {listOf(faults.map(describe), '; ')}.
          </span>
          <Button
            label="Heal all faults"
            onClick={() => perform('Heal all faults', () => manage('DELETE', 'faults'))}
          >
            Heal
          </Button>
        </div>
      )}
      {down.length > 0 && (
        <div class="notice bad row">
          <span class="grow">
            <strong>{formatCount(down.length, 'region')} down:</strong> {listOf(down)}.
          </span>
          {faults !== null && <Button onClick={() => perform(`Start ${listOf(down)}`, start)}>Start</Button>}
        </div>
      )}
      {firingAlerts.length > 0 && (
        <div class="notice bad row">
          <span class="grow">
            <strong>{formatCount(firingAlerts.length, 'alert')} firing:</strong> {listOf(firingAlerts)}
          </span>
          <a href={href('operations', { tab: 'alerts' })}>Show alerts</a>
        </div>
      )}
    </section>
  );
}
