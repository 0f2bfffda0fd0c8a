interface Node<T> {
  readonly here: T[];
  readonly inside: Map<string, Node<T>>;
}

/** Things at places of an item. An item used as a map gathers thousands of edits while a region is away. */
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

  /** Those at the place or around it, from the outside in. */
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
