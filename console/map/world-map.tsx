import { useMemo } from 'preact/hooks';
import type { Place, Region } from '../api/types.ts';
import { formatMs } from '../ui/format.ts';
import { setParams } from '../ui/state.ts';
import { placeLabel } from './actions.tsx';
import { arc, HEIGHT, LAND_PATH, type Point, placeRegions, project, WIDTH } from './geometry.ts';
import { type Link, regionHealth, roleOf } from './health.ts';

/** Beyond this many regions or links, only those that are selected or in trouble have labels. */
const LABELS_MAX = 8;

interface Props {
  regions: Region[];
  links: Link[];
  places: Place[];
  selected?: string;
}

export function WorldMap({ regions, links, places, selected }: Props) {
  const isCrowded = regions.length > LABELS_MAX;
  const points = useMemo(
    () => placeRegions(regions, isCrowded ? 13 : 36),
    [regions.map(({ name }) => name).join()],
  );
  const pointOf = (name: string) => points.get(name) ?? { x: 0, y: 0 };
  const taken = [...points.values()].flatMap(({ x, y }) => [
    { x, y },
    { x, y: y + 24 },
  ]);
  const arcs = links.map((link) => {
    const curve = arc(pointOf(link.from), pointOf(link.to), taken);
    taken.push(curve.label);
    return { ...link, ...curve };
  });
  const labelled = arcs.filter(
    ({ name, faults }) => arcs.length <= LABELS_MAX || faults.length > 0 || name === selected,
  );
  const pin = (name: string, { x, y }: Point) => ({
    style: { left: `${(100 * x) / WIDTH}%`, top: `${(100 * y) / HEIGHT}%` },
    'aria-pressed': name === selected,
    onClick: () => setParams({ select: name === selected ? undefined : name }),
  });
  return (
    <div class="world">
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
        <path class="land" d={LAND_PATH} />
        {arcs.map(({ name, health, path }) => (
          <path key={name} class={`link ${health.tone}`} d={path} />
        ))}
      </svg>
      {places.map((place) => (
        <button
          key={place.name}
          type="button"
          tabIndex={-1}
          class={place.deniedBy ? 'place fenced' : 'place'}
          title={placeLabel(place)}
          {...pin(place.name, project(place.latitude, place.longitude))}
        />
      ))}
      {labelled.map(({ name, health, lagMs, label }) => (
        <button
          key={name}
          type="button"
          class={`lag ${health.tone}`}
          title={`${name}: ${health.text}`}
          {...pin(name, label)}
        >
          <span class="unseen">{name}: </span>
          {lagMs === undefined || health.tone === 'bad' || (health.tone === 'warn' && lagMs === 0)
            ? health.text
            : `lag ${formatMs(lagMs)}`}
        </button>
      ))}
      {regions.map((region) => {
        const { name, role } = region;
        const { tone, text } = regionHealth(region);
        const title = `${name}, ${roleOf(region)}, ${text}`;
        return (
          <button
            key={name}
            type="button"
            class={`marker ${tone} ${role}`}
            title={title}
            {...pin(name, pointOf(name))}
          >
            {role === 'readWrite' ? 'W' : 'R'}
            <span class={isCrowded && name !== selected && tone === 'good' ? 'unseen' : ''}>
              {tone === 'good' ? name : `${name} · ${text}`}
            </span>
          </button>
        );
      })}
    </div>
  );
}
