import { keyOf, type Value, type Vertex, weigh } from '../language/values.ts';

/** A path as a linked list, newest first. Traversers share the common start of their paths. */
export interface PathNode {
  readonly value: Value;
  readonly labels: readonly string[];
  readonly previous: PathNode | undefined;
  /** The estimated size of the path up to this node; see `weigh`. */
  readonly bytes: number;
}

function extend(previous: PathNode | undefined, value: Value, labels: readonly string[]): PathNode {
  return { value, labels, previous, bytes: (previous?.bytes ?? 0) + 100 + weigh(value) };
}

/** One value on its way through a traversal. Traversers are shared, so a step changes only its own copies. */
export class Traverser {
  value: Value = null;
  /** How many equal traversers this one stands for. */
  bulk = 1;
  /** In a child traversal, the index of the parent traverser that this one descends from; see `flow.ts`. */
  origin = 0;
  /** Every value so far if `tracksPath`; otherwise only the labelled ones. */
  path: PathNode | undefined;
  tracksPath = false;
  sack: Value = null;
  /** The vertex from which it reached the current edge. */
  cameFrom: Vertex | undefined;

  copy(bulk = this.bulk, origin = this.origin): Traverser {
    const copy = new Traverser();
    copy.value = this.value;
    copy.bulk = bulk;
    copy.origin = origin;
    copy.path = this.path;
    copy.tracksPath = this.tracksPath;
    copy.sack = this.sack;
    copy.cameFrom = this.cameFrom;
    return copy;
  }

  /** A copy at another value, with the same path. */
  at(value: Value): Traverser {
    const copy = this.copy();
    copy.value = value;
    return copy;
  }

  /** A copy that has taken one step. */
  moveTo(value: Value, cameFrom = this.cameFrom): Traverser {
    const copy = this.at(value);
    copy.cameFrom = cameFrom;
    if (this.tracksPath) copy.path = extend(this.path, value, []);
    return copy;
  }

  withSack(sack: Value): Traverser {
    const copy = this.copy();
    copy.sack = sack;
    return copy;
  }

  labelled(labels: readonly string[]): Traverser {
    const copy = this.copy();
    copy.path =
      this.tracksPath && this.path?.value === this.value
        ? { ...this.path, labels: [...new Set([...this.path.labels, ...labels])] }
        : extend(this.path, this.value, labels);
    return copy;
  }

  /** The path, oldest first. */
  history(): PathNode[] {
    const nodes: PathNode[] = [];
    for (let node = this.path; node; node = node.previous) nodes.push(node);
    return nodes.reverse();
  }

  lastAt(label: string): Value | undefined {
    for (let node = this.path; node; node = node.previous) if (node.labels.includes(label)) return node.value;
    return undefined;
  }

  /** Equal for traversers that differ only in bulk and sack. Traversers with a path are not merged. */
  mergeKey(): string | undefined {
    if (this.path) return undefined;
    return this.keyIn(this.cameFrom ? `@${this.cameFrom.key} ${keyOf(this.value)}` : keyOf(this.value));
  }

  /** Prefixes a key with the traverser's origin. Origin 0 gets no prefix, which saves building a string. */
  keyIn(key: string): string {
    return this.origin === 0 ? key : `${this.origin} ${key}`;
  }
}
