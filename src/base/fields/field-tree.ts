import { WeightedCache } from '../weighted-cache.ts';

/** Member names, from the root of an object. */
export type FieldPath = readonly string[];

/** The root, or a member on a wanted path. */
export interface FieldNode {
  /** The index in the tree's `nodes`. The node's descendants follow it, up to `end`. */
  readonly index: number;
  readonly end: number;
  readonly name: string;
  /** The name as `JSON.stringify` spells it, without quotes. Equal bytes mean equal names. */
  readonly bytes: Buffer;
  /** Empty if the whole value is wanted. */
  readonly children: readonly FieldNode[];
}

/** The wanted paths, merged. */
export interface FieldTree {
  readonly root: FieldNode;
  /** In preorder. */
  readonly nodes: readonly FieldNode[];
}

/**
 * Where the values of a tree lie in a text: a start and an end offset for each node. The start is 0 for a
 * missing member. An object whose members are wanted has only a start. The root's start is 1 once the text
 * has been searched.
 */
export type Spans = Int32Array;

export const NODES_MAX = 128;
export const NAME_BYTES_MAX = 16_384;
/** For a longer path, the whole value at this depth is extracted. */
const DEPTH_MAX = 16;
const CACHE_BYTES = 1 << 20;
const NODE_BYTES = 256;

const trees = new WeightedCache<string, FieldTree>(CACHE_BYTES);

/** Undefined if the paths want the whole object, or so much of it that parsing it is no slower. */
export function fieldTreeOf(paths: readonly FieldPath[]): FieldTree | undefined {
  if (paths.length > NODES_MAX || paths.some((path) => path.length === 0)) return undefined;
  const key = JSON.stringify(paths);
  const known = trees.get(key);
  if (known !== undefined) return known;
  if (Buffer.byteLength(key) > NAME_BYTES_MAX) return undefined;
  const nodes: FieldNode[] = [];
  // The caller's names may be slices that keep a long query text alive.
  const tree = { root: addNode(nodes, '', JSON.parse(key) as FieldPath[], 0), nodes };
  if (nodes.length > NODES_MAX) return undefined;
  trees.set(key, tree, 4 * key.length + NODE_BYTES * nodes.length);
  return tree;
}

/** `paths` are the paths that lead through the node, which is at `depth`. */
function addNode(nodes: FieldNode[], name: string, paths: readonly FieldPath[], depth: number): FieldNode {
  const spelled = JSON.stringify(name).slice(1, -1);
  // A slice of Buffer's pool would keep the whole pool in the cache.
  const bytes = Buffer.alloc(Buffer.byteLength(spelled), spelled);
  const node = { index: nodes.length, end: 0, name, bytes, children: [] as FieldNode[] };
  nodes.push(node);
  const isWhole = depth === DEPTH_MAX || paths.some((path) => path.length === depth);
  for (const child of new Set(isWhole ? [] : paths.map((path) => path[depth] as string))) {
    const below = paths.filter((path) => path[depth] === child);
    node.children.push(addNode(nodes, child, below, depth + 1));
  }
  node.end = nodes.length;
  return node;
}
