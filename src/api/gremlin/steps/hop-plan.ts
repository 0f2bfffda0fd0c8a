/**
 * Chooses the edges that a hop reads, by its own conditions and by what later steps require of their ends.
 */
import {
  type Condition,
  conditionsKey,
  farEndAmong,
  isSelective,
  pinnedValues,
} from '../graph/conditions.ts';
import type { Direction } from '../graph/graph.ts';
import type { Step } from '../language/syntax.ts';
import { Vertex } from '../language/values.ts';
import type { Batch, Frame } from '../traversal/flow.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { selection } from './label.ts';
import { requirementsOf } from './pushdown.ts';

/** One direction of a hop. */
export interface Side {
  readonly direction: Direction;
  readonly conditions: readonly Condition[];
  /** The name of its lists in the cache. */
  readonly read: string;
  /** Conditions on the far vertex, and the name of the lists that they have narrowed. See `FarEnds`. */
  readonly far?: { readonly conditions: readonly Condition[]; readonly read: string };
  /** A step label whose value the far vertex must be. */
  readonly label?: string;
  /** That vertex, for each traverser of the batch. */
  readonly ends?: ReadonlyMap<Traverser, Vertex>;
}

export interface Hop {
  readonly sides: readonly Side[];
  readonly stopsAtEdge: boolean;
}

function sideOf(direction: Direction, conditions: readonly Condition[], stopsAtEdge: boolean): Side {
  return {
    direction,
    conditions,
    read: `${direction}${stopsAtEdge ? 'E' : ''} ${conditionsKey(conditions)}`,
  };
}

export function hopOf(
  directions: readonly Direction[],
  own: readonly Condition[],
  stopsAtEdge: boolean,
  following: readonly Step[],
): Hop {
  const conditions = stopsAtEdge ? [...own, ...requirementsOf(following).conditions] : own;
  const sides = directions.map((direction): Side => {
    const endSteps = stopsAtEdge ? [direction === 'out' ? 'inV' : 'outV', 'otherV'] : undefined;
    const required = requirementsOf(following, endSteps);
    const ids = pinnedValues(required.conditions, 'id');
    if (ids !== undefined)
      return sideOf(direction, [...conditions, farEndAmong(direction, ids)], stopsAtEdge);
    const side = sideOf(direction, conditions, stopsAtEdge);
    const [label] = required.labels;
    if (label !== undefined) return { ...side, label };
    const far = required.conditions.filter(isSelective);
    if (far.length === 0) return side;
    return { ...side, far: { conditions: far, read: `${side.read} to ${conditionsKey(far)}` } };
  });
  return { sides, stopsAtEdge };
}

/** The hop for one batch, confined to the vertices that its traversers have under the sides' labels. */
export async function withLabelledEnds(hop: Hop, batch: Batch, frame: Frame): Promise<Hop> {
  const sides: Side[] = [];
  for (const side of hop.sides) {
    const { direction, conditions, label } = side;
    const ends = label === undefined ? undefined : await selection(label)(batch, frame);
    if (!ends?.every((end) => end instanceof Vertex)) {
      sides.push(side);
      continue;
    }
    const among = farEndAmong(direction, [...new Set(ends.map(({ id }) => id))]);
    sides.push({
      ...sideOf(direction, [...conditions, among], hop.stopsAtEdge),
      ends: new Map(batch.map((traverser, at) => [traverser, ends[at] as Vertex])),
    });
  }
  return { ...hop, sides };
}
