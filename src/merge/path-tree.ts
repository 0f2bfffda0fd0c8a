interface Node<T> {
  readonly here: T[];
  readonly inside: Map<string, Node<T>>;
}

/**
 * A trie of values by their path in an item. An item used as a map gathers thousands of edits while a region
 * is unreachable.
 */
export class PathTree<T extends { readonly path: readonly string[] }> {
  readonly #root: Node<T> = { here: [], inside: new Map() };

  constructor(things: Iterable<T> = []) {
    for (const thing of things) this.add(thing);
  }

  add(thing: T): void {
    let node = this.#root;
    for (const name of thing.path) {
      const next = node.inside.get(name) ?? { here: [], inside: new Map() };
      node.inside.set(name, next);
      node = next;
    }
    node.here.push(thing);
  }

  /** The values at the path or at one of its prefixes, outermost first. */
  atOrAbove(path: readonly string[]): T[] {
    let node: Node<T> | undefined = this.#root;
    const found = [...node.here];
    for (const name of path) {
      node = node.inside.get(name);
      if (node === undefined) break;
      found.push(...node.here);
    }
    return found;
  }
}
