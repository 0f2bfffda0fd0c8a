/** Draws the vertices and edges of a Gremlin result. */
import { forceLink, forceManyBody, forceSimulation, forceX, forceY } from 'd3-force';
import { useState } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { isItem, pretty } from '../api/json.ts';
import { runStatement } from '../api/sql.ts';
import { Loaded, Scroll } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

type Vertex = { type: 'vertex'; id: string; label: string; properties?: { name?: { value: unknown }[] } };
type Edge = {
  type: 'edge';
  id: string;
  label: string;
  outV: string;
  inV: string;
  outVLabel: string;
  inVLabel: string;
};
type Element = Vertex | Edge;

interface Node {
  vertex: Vertex;
  x: number;
  y: number;
}

const ELEMENTS_MAX = 300;
const [WIDTH, HEIGHT, MARGIN] = [900, 480, 45];
const TONES = ['info', 'warn', 'good', 'bad', 'plain'];

/** Finds elements at any depth: in paths, maps and lists. */
export function elementsIn(value: unknown): Element[] {
  if (Array.isArray(value)) return value.flatMap(elementsIn);
  if (!isItem(value)) return [];
  const isElement = (value.type === 'vertex' || value.type === 'edge') && typeof value.id === 'string';
  return isElement ? [value as Element] : elementsIn(Object.values(value));
}

/** Completes a result of vertices alone with the first page of the edges between them. */
async function withEdges(scope: Scope, elements: Element[]): Promise<{ all: Element[]; isPartial: boolean }> {
  const shown = elements.slice(0, ELEMENTS_MAX);
  const isPartial = shown.length < elements.length;
  if (shown.some(({ type }) => type === 'edge')) return { all: shown, isPartial };
  const ids = [
    ...new Set(shown.map(({ id }) => `'${JSON.stringify(id).slice(1, -1).replaceAll("'", "\\'")}'`)),
  ].join();
  const page = await runStatement(
    scope.reader,
    'gremlin',
    scope,
    `g.V(${ids}).outE().where(inV().hasId(${ids}))`,
  );
  return { all: [...shown, ...elementsIn(page.rows)], isPartial: isPartial || Boolean(page.continuation) };
}

function layOut(elements: Element[]) {
  const byId = new Map<string, Node>();
  const nodeOf = (vertex: Vertex): Node => {
    const node = byId.get(vertex.id) ?? { vertex, x: Number.NaN, y: Number.NaN };
    byId.set(vertex.id, node);
    return node;
  };
  for (const element of elements) if (element.type === 'vertex') nodeOf(element);
  const links = elements
    .filter((element) => element.type === 'edge')
    .map((edge) => ({
      label: edge.label,
      source: nodeOf({ type: 'vertex', id: edge.outV, label: edge.outVLabel }),
      target: nodeOf({ type: 'vertex', id: edge.inV, label: edge.inVLabel }),
    }));
  const nodes = [...byId.values()];
  forceSimulation(nodes)
    .force('links', forceLink(links).distance(90))
    .force('repel', forceManyBody().strength(-500))
    .force('x', forceX().strength(0.04))
    .force('y', forceY())
    .stop()
    .tick(200);
  for (const [axis, size] of [
    ['x', WIDTH],
    ['y', HEIGHT],
  ] as const) {
    const values = nodes.map((node) => node[axis]);
    const [low, high] = [Math.min(...values), Math.max(...values)];
    const scale = Math.min(1.6, (size - 2 * MARGIN) / (high - low));
    for (const node of nodes) node[axis] = size / 2 + (node[axis] - (low + high) / 2) * scale;
  }
  return { nodes, links, labels: [...new Set(nodes.map(({ vertex }) => vertex.label))] };
}

export function Graph({ scope, elements }: { scope: Scope; elements: Element[] }) {
  const [selected, select] = useState<Vertex>();
  const drawing = useLoad(
    () => withEdges(scope, elements).then(({ all, isPartial }) => ({ ...layOut(all), isPartial })),
    [elements],
  );
  return (
    <Loaded from={drawing}>
      {({ nodes, links, labels, isPartial }) => (
        <>
          <div class="world graph">
            <svg
              viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
              role="img"
              aria-label={`${nodes.length} vertices, ${links.length} edges`}
            >
              <marker
                id="arrow"
                viewBox="0 0 10 10"
                refX="28"
                refY="5"
                markerWidth="8"
                markerHeight="8"
                orient="auto"
              >
                <path d="M0,0 10,5 0,10" />
              </marker>
              {links.map(({ source, target, label }, index) => (
                <g key={index}>
                  <line x1={source.x} y1={source.y} x2={target.x} y2={target.y} marker-end="url(#arrow)" />
                  <text x={(source.x + target.x) / 2} y={(source.y + target.y) / 2}>
                    {label}
                  </text>
                </g>
              ))}
            </svg>
            {nodes.map(({ vertex, x, y }) => (
              <button
                key={vertex.id}
                type="button"
                title={vertex.label}
                class={`marker ${TONES[labels.indexOf(vertex.label) % TONES.length]}`}
                style={{ left: `${(100 * x) / WIDTH}%`, top: `${(100 * y) / HEIGHT}%` }}
                aria-pressed={vertex === selected}
                onClick={() => select(vertex)}
              >
                <span>{String(vertex.properties?.name?.[0]?.value ?? vertex.id).slice(0, 24)}</span>
              </button>
            ))}
          </div>
          {isPartial && (
            <p class="muted">Only a part of this graph is drawn. Narrow the traversal to see the rest.</p>
          )}
          {selected && (
            <Scroll>
              <pre>{pretty(selected)}</pre>
            </Scroll>
          )}
        </>
      )}
    </Loaded>
  );
}
