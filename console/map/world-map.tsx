import { useMemo } from 'preact/hooks';
import type { Place, Region, Topology } from '../api/types.ts';
import { formatCount, formatMs } from '../ui/format.ts';
import { Button } from '../ui/parts.tsx';
import { setParams } from '../ui/state.ts';
import { placeLabel } from './actions.tsx';
import {
  arc,
  type Box,
  HEIGHT,
  LAND_PATH,
  locateRegions,
  type Point,
  placeBox,
  project,
  spread,
  WIDTH,
} from './geometry.ts';
import { type Health, type Link, regionHealth, roleOf } from './health.ts';
import { homesIn, ownerName } from './homes.tsx';
import { isOnScreen, SCALE_MAX, toScreen, useView, type View } from './view.ts';

/** Beyond this many regions, each is a tag with its name. Beyond this many links, most have no label. */
export const LABELS_MAX = 8;
/** In pixels: a tag with the gap around it, and the zoom buttons. */
const TAG = { height: 20, padding: 16, character: 6.6 };
const CONTROLS = { width: 50, height: 118 };
/** In pixels, with the gap around each: a round marker, its caption, and the label of a link. */
const MARKER_PX = 30;
const CAPTION = { height: 20, padding: 16, character: 7.2 };
const LAG = { height: 24, padding: 22, character: 7.2 };
/** A map below this many pixels has tags too, and its zoom buttons stand below it. */
const NARROW_PX = 700;
const NARROW_LINKS_MAX = 3;

interface Props {
  topology: Topology;
  links: Link[];
  places: Place[];
  selected?: string;
}

interface Marker {
  region: Region;
  health: Health;
  /** The databases and containers whose home the region is. */
  homes: string[];
  label: string;
  point: Point;
  /** Where the tag of a crowded map lies. */
  tag?: Box;
  /** Where the name of a round marker lies. */
  caption?: Box;
}

const isNarrow = (unit: number) => WIDTH / unit < NARROW_PX;

/** The markers at their places on the screen, and the room that they take. `unit` is the length of a pixel. */
function layOut(topology: Topology, view: View, unit: number): { markers: Marker[]; taken: Box[] } {
  const isCrowded = topology.regions.length > LABELS_MAX || isNarrow(unit);
  const exact = new Map([...locateRegions(topology.regions)].map(([name, at]) => [name, toScreen(view, at)]));
  const points = isCrowded ? exact : spread(exact, 36);
  const [width, height] = [CONTROLS.width * unit, CONTROLS.height * unit];
  const side = (isCrowded ? 8 : MARKER_PX) * unit;
  const dots = [...points.values()].map((point) => ({ ...point, width: side, height: side }));
  const controls = isNarrow(unit) ? [] : [{ x: width / 2, y: HEIGHT - height / 2, width, height }];
  const taken: Box[] = [...controls, ...dots];
  const markers = topology.regions.map((region) => {
    const health = regionHealth(region, topology);
    const homes = homesIn(topology, region.name).map(ownerName);
    const notes = [
      health.tone !== 'good' && health.text,
      topology.decider === region.name && topology.regions.length > 1 && 'decider',
      homes.length > 0 && formatCount(homes.length, 'home'),
    ];
    const label = [region.name, ...notes.filter(Boolean)].join(' · ');
    const point = points.get(region.name) ?? { x: 0, y: 0 };
    const marker = { region, health, homes, label, point };
    if (!isOnScreen(point)) return marker;
    const below = { x: point.x, y: point.y + 26 * unit };
    const wanted = isCrowded ? boxAt(point, label, TAG, unit) : boxAt(below, label, CAPTION, unit);
    const box = placeBox(wanted, taken) ?? wanted;
    taken.push(box);
    return isCrowded ? { ...marker, tag: box } : { ...marker, caption: box };
  });
  return { markers, taken };
}

function boxAt({ x, y }: Point, text: string, { padding, character, height }: typeof TAG, unit: number): Box {
  return { x, y, width: (padding + character * text.length) * unit, height: height * unit };
}

function lagText({ lagMs, health }: Link): string {
  const hasNoFigure = lagMs === undefined || health.tone === 'bad' || (health.tone === 'warn' && lagMs === 0);
  return hasNoFigure ? health.text : `lag ${formatMs(lagMs)}`;
}

/** The links' labels, each near its arc and clear of all else. The table of links has those that find no room. */
function labelsOf(arcs: ReturnType<typeof arcsOf>, taken: Box[], unit: number, selected?: string) {
  const boxes = [...taken];
  const isNotable = ({ name, faults }: Link) =>
    name === selected || faults.some(({ kind }) => kind !== 'isolate');
  // The faults of an isolated region would put a label on each of its many links.
  const hasFew = arcs.length <= (isNarrow(unit) ? NARROW_LINKS_MAX : LABELS_MAX);
  const wanted = [...arcs.filter(isNotable), ...arcs.filter((link) => hasFew && !isNotable(link))];
  return wanted.flatMap((link) => {
    const label = isOnScreen(link.label) && placeBox(boxAt(link.label, lagText(link), LAG, unit), boxes);
    if (!label) return [];
    boxes.push(label);
    return [{ ...link, label, anchor: link.label }];
  });
}

function arcsOf(links: Link[], markers: Marker[], unit: number) {
  const pointOf = (name: string) =>
    markers.find(({ region }) => region.name === name)?.point ?? { x: 0, y: 0 };
  const taken = markers.flatMap(({ point, tag, caption }) => [point, tag ?? caption ?? point]);
  return links.map((link) => {
    const curve = arc(pointOf(link.from), pointOf(link.to), taken, unit);
    taken.push(curve.label);
    return { ...link, ...curve };
  });
}

/** What puts a button at a point of the map, and lets it select `name`. */
function pin(name: string, { x, y }: Point, selected: string | undefined, width?: number) {
  return {
    type: 'button' as const,
    style: { left: `${(100 * x) / WIDTH}%`, top: `${(100 * y) / HEIGHT}%`, width: width && `${width}px` },
    'aria-pressed': name === selected,
    onClick: () => setParams({ select: name === selected ? undefined : name }),
  };
}

export function WorldMap({ topology, links, places, selected }: Props) {
  const { view, unit, zoom, handlers } = useView();
  const { markers, taken } = useMemo(() => layOut(topology, view, unit), [topology, view, unit]);
  const arcs = arcsOf(links, markers, unit);
  const labelled = labelsOf(arcs, taken, unit, selected);
  const classes = ['world', view.scale > 1 && 'zoomed', markers.length > LABELS_MAX && 'crowded'];
  const focus = locateRegions(topology.regions).get(selected ?? '');
  return (
    <div class={isNarrow(unit) ? 'map-frame narrow' : 'map-frame'}>
      <div class={classes.filter(Boolean).join(' ')} {...handlers}>
        <Drawing view={view} unit={unit} arcs={arcs} markers={markers} labels={labelled} />
        {places.map((place) => {
          const point = toScreen(view, project(place.latitude, place.longitude));
          const kind = place.deniedBy ? 'place fenced' : 'place';
          return (
            isOnScreen(point) && (
              <button
                key={place.name}
                tabIndex={-1}
                class={kind}
                title={placeLabel(place)}
                {...pin(place.name, point, selected)}
              />
            )
          );
        })}
        {labelled.map((link) => (
          <button
            key={link.name}
            class={`lag ${link.health.tone}`}
            title={`${link.name}: ${link.health.text}`}
            {...pin(link.name, link.label, selected)}
          >
            <span class="unseen">{link.name}: </span>
            {lagText(link)}
          </button>
        ))}
        {markers.map(
          (marker) =>
            isOnScreen(marker.point) && (
              <RegionButton key={marker.region.name} marker={marker} unit={unit} selected={selected} />
            ),
        )}
      </div>
      <div class="zoom">
        <Button label="Zoom in" disabled={view.scale === SCALE_MAX} onClick={() => zoom(2, focus)}>
          +
        </Button>
        <Button label="Zoom out" disabled={view.scale === 1} onClick={() => zoom(1 / 2)}>
          −
        </Button>
        <Button label="Show the whole world" disabled={view.scale === 1} onClick={() => zoom(0)}>
          ↺
        </Button>
      </div>
    </div>
  );
}

function Drawing({
  view,
  unit,
  arcs,
  markers,
  labels,
}: {
  view: View;
  unit: number;
  arcs: ReturnType<typeof arcsOf>;
  markers: Marker[];
  labels: ReturnType<typeof labelsOf>;
}) {
  return (
    <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      <path class="land" d={LAND_PATH} transform={`scale(${view.scale}) translate(${-view.x} ${-view.y})`} />
      {arcs.map(({ name, health, path }) => (
        <path key={name} class={`link ${health.tone}`} d={path} />
      ))}
      {labels.map(({ name, health, anchor, label }) => (
        <line
          key={name}
          class={`leader ${health.tone}`}
          x1={anchor.x}
          y1={anchor.y}
          x2={label.x}
          y2={label.y}
        />
      ))}
      {markers.map(
        ({ region, health, point, tag }) =>
          tag && (
            <g key={region.name} class={`leader ${health.tone}`}>
              <line x1={point.x} y1={point.y} x2={tag.x} y2={tag.y} />
              <circle cx={point.x} cy={point.y} r={3 * unit} />
            </g>
          ),
      )}
    </svg>
  );
}

function RegionButton({ marker, unit, selected }: { marker: Marker; unit: number; selected?: string }) {
  const { region, health, homes, label, point, tag, caption = point } = marker;
  const { name, role } = region;
  const duty = homes.length > 0 ? `, home of ${homes.join(', ')}` : '';
  const title = `${name}, ${roleOf(region)}, ${health.text}${duty}`;
  const offset = (axis: keyof Point) => `calc(50% + ${(caption[axis] - point[axis]) / unit}px)`;
  return tag ? (
    <button
      class={`tag ${health.tone} ${role}`}
      title={title}
      {...pin(name, tag, selected, tag.width / unit - 2)}
    >
      {label}
    </button>
  ) : (
    <button class={`marker ${health.tone} ${role}`} title={title} {...pin(name, point, selected)}>
      {role === 'read' ? 'R' : 'W'}
      <span style={{ left: offset('x'), top: offset('y') }}>{label}</span>
    </button>
  );
}
