/**
 * A policy's rules as a tree of paths. The tree also learns a node for every other path that items have, so
 * that in the steady state no path is hashed or matched against the rules.
 */
import { NameTable } from './name-table.ts';
import {
  ARRAY_ELEMENT,
  childPathId,
  DERIVED_NAME,
  GEOMETRY_CELLS,
  type PathSegment,
  type PathStep,
  ROOT_PATH_ID,
  SORT_KEYS,
  TEXT_LENGTH,
  TEXT_REPEATS,
  TEXT_WORDS,
} from './path-id.ts';
import type { GeometryRule, PathRules } from './path-rules.ts';
import { type CellGrid, EARTH_GRID } from './spatial/cells.ts';
import { analyzerFor, type TextAnalyzer } from './text/text-analyzer.ts';

export interface Coverage {
  /** Names how the terms are derived: a full-text index's language and stop words, or a token's key types. */
  readonly analysis?: string | undefined;
  /** Whether every item that has a value at the path has an entry for it. */
  readonly indexed: boolean;
  /**
   * Whether items without a value there have an entry for `undefined`, because the policy names this path.
   */
  readonly explicit: boolean;
  /** Set while the index is being built after a policy change. */
  readonly isComing?: boolean;
  /** For words: whether their parts between typographic apostrophes have entries too. */
  readonly hasParts?: true;
  /** For geometries: the grid that divides their space into cells. */
  readonly grid?: CellGrid;
}

/** Bounds the memory for items that keep bringing new property names. */
const LEARNED_NODES_MAX = 8192;
/** Bounds it for long names too: this many characters count as one more node. */
const NAME_LENGTH_PER_NODE = 256;

export interface WordIndex {
  readonly id: Buffer;
  readonly analyzer: TextAnalyzer;
  /** Equal for indexes that give a text the same terms. */
  readonly analysis: string;
  /** Whether the index uses the current stop words, and so has the words that queries see. */
  readonly isCurrent: boolean;
  readonly keepsParts: boolean;
  /** The path ids of lengths and repeated words; undefined under the rules of earlier versions. */
  readonly counts: { readonly lengthId: Buffer; readonly repeatsId: Buffer } | undefined;
}

export interface PathNode {
  readonly id: Buffer;
  /** Whether a value at this path has an entry. */
  readonly isIndexed: boolean;
  /** Whether paths below this one that the policy does not mention are indexed. */
  readonly inherits: boolean;
  /** Whether anything below can be indexed. */
  readonly leadsOn: boolean;
  readonly isExplicit: boolean;
  /** How the words of a text at this path are indexed; undefined when they are not. */
  readonly words: WordIndex | undefined;
  /** How a geometry at this path is indexed; undefined when it is not. */
  readonly cells: { readonly id: Buffer; readonly grid: CellGrid; readonly checks: boolean } | undefined;
  readonly children: Map<string, PathNode>;
  /** The same children, unless the node `inherits` and so may learn more. */
  readonly fixed: NameTable<PathNode> | undefined;
  element: PathNode | undefined;
  /** The property's name as JSON usually spells it, with quotes; undefined until a lookup finds the node. */
  quoted: Buffer | undefined;
  /** Predictions: the first member of the last object at this path, and the member that followed this one. */
  first: PathNode | undefined;
  next: PathNode | undefined;
  /** The id of the last object that had this member, which detects duplicate names. */
  seenIn: number;
}

export class PathTree {
  readonly root: PathNode;
  /** Paths at which an item without a value has an entry too. */
  readonly explicit: PathNode[] = [];
  /** Whether two paths share an id. An attacker can find names with the same hash. */
  hasTwins = false;
  readonly #ids = new Set<string>();
  #learned = 0;

  /** `otherIds` are the ids of composite and sorted indexes, which must be checked for collisions too. */
  constructor(rules: PathRules, otherIds: readonly Buffer[]) {
    for (const id of otherIds) this.#noted(id);
    this.root = this.#build(rules, ROOT_PATH_ID, false);
  }

  /** Whether the tree has reached its limit, and keeps no further nodes. */
  get isFull(): boolean {
    return this.#learned > LEARNED_NODES_MAX;
  }

  coverage(segments: readonly PathSegment[]): Coverage {
    let node = this.root;
    const last = segments[segments.length - 1];
    const isDerived = typeof segments[0] === 'string' && segments[0].startsWith(DERIVED_NAME);
    const isSpecial = isDerived || (typeof last === 'symbol' && last !== ARRAY_ELEMENT);
    for (const segment of segments) {
      if (segment === TEXT_WORDS) {
        const indexed = node.words?.isCurrent === true;
        const hasParts = node.words?.keepsParts && ({ hasParts: true } as const);
        return { indexed, explicit: false, ...hasParts, ...(indexed && { analysis: node.words?.analysis }) };
      }
      if (segment === TEXT_LENGTH || segment === TEXT_REPEATS) {
        return {
          indexed: node.words?.isCurrent === true && node.words.counts !== undefined,
          explicit: false,
          ...(node.words && { analysis: node.words.analysis }),
        };
      }
      if (segment === SORT_KEYS) return { indexed: false, explicit: false };
      if (segment === GEOMETRY_CELLS) {
        const { cells } = node;
        return { indexed: cells !== undefined, explicit: false, ...(cells && { grid: cells.grid }) };
      }
      const next = segment === ARRAY_ELEMENT ? node.element : node.children.get(segment);
      // Full-text and spatial indexes are not inherited: each is on exactly one path.
      if (next === undefined) return { indexed: node.inherits && !isSpecial, explicit: false };
      node = next;
    }
    return { indexed: node.isIndexed, explicit: node.isExplicit };
  }

  #noted(id: Buffer): Buffer {
    const { size } = this.#ids;
    if (this.#ids.add(id.toString('latin1')).size === size) this.hasTwins = true;
    return id;
  }

  #build(rules: PathRules, id: Buffer, inherited: boolean): PathNode {
    const inherits = rules.subtree ?? inherited;
    const children = new Map<string, PathNode>();
    for (const [name, child] of rules.children) {
      children.set(name, this.#build(child, this.#noted(childPathId(id, name)), inherits));
    }
    const element =
      rules.element && this.#build(rules.element, this.#noted(childPathId(id, ARRAY_ELEMENT)), inherits);
    const below = element === undefined ? [...children.values()] : [...children.values(), element];
    const isRoot = id === ROOT_PATH_ID;
    const node: PathNode = {
      id,
      isIndexed: !isRoot && (rules.value ?? inherits),
      inherits,
      leadsOn: inherits || below.some(isEntered),
      isExplicit: !isRoot && rules.isExplicit,
      words: rules.language && {
        id: this.#noted(childPathId(id, TEXT_WORDS)),
        analyzer: analyzerFor(rules.language, rules.analysis, rules.stopList),
        analysis: JSON.stringify([rules.language, rules.analysis]),
        isCurrent: rules.stopList === rules.language,
        keepsParts: rules.keepsParts,
        counts: rules.keepsCounts
          ? {
              lengthId: this.#noted(childPathId(id, TEXT_LENGTH)),
              repeatsId: this.#noted(childPathId(id, TEXT_REPEATS)),
            }
          : undefined,
      },
      cells: rules.geometry && {
        id: this.#noted(childPathId(id, GEOMETRY_CELLS)),
        grid: gridOf(rules.geometry),
        checks: rules.checksGeometry,
      },
      children,
      fixed: inherits ? undefined : new NameTable(children),
      element,
      quoted: undefined,
      first: undefined,
      next: undefined,
      seenIn: 0,
    };
    if (node.isExplicit) this.explicit.push(node);
    return node;
  }

  /** Creates a node for a path that the policy does not mention; undefined if nothing there is indexed. */
  learn(parent: PathNode, segment: PathStep): PathNode | undefined {
    if (!parent.inherits) return undefined;
    const node: PathNode = {
      id: this.#noted(childPathId(parent.id, segment)),
      isIndexed: true,
      inherits: true,
      leadsOn: true,
      isExplicit: false,
      words: undefined,
      cells: undefined,
      children: new Map(),
      fixed: undefined,
      element: undefined,
      quoted: undefined,
      first: undefined,
      next: undefined,
      seenIn: 0,
    };
    this.#learned += 1 + (segment === ARRAY_ELEMENT ? 0 : Math.floor(segment.length / NAME_LENGTH_PER_NODE));
    if (this.isFull) return node;
    if (segment === ARRAY_ELEMENT) parent.element = node;
    else parent.children.set(segment, node);
    return node;
  }
}

/** Whether the node, or anything below it, has terms. */
export function isEntered({ isIndexed, leadsOn, words, cells }: PathNode): boolean {
  return isIndexed || leadsOn || words !== undefined || cells !== undefined;
}

function gridOf(bounds: GeometryRule[1]): CellGrid {
  if (bounds === 'Earth') return EARTH_GRID;
  const [xmin, ymin, xmax, ymax] = bounds;
  return { low: [xmin, ymin], high: [xmax, ymax] };
}
