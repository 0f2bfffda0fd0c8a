/**
 * The Gremlin API: traversals over WebSocket, with each vertex and edge stored as an item.
 *
 * `language` and `wire` decode scripts and bytecode into one tree, which `traversal` and `steps` compile to
 * operators over batches of traversers. A child traversal runs once for each batch, with each traverser
 * tagged by its parent, so nested hops are batched too. A budget between any two steps enforces time slices,
 * the deadline and the memory limit. Before a limit, `traversal/demand.ts` tells each step how many results
 * may be enough, so pages and batches start small and grow.
 *
 * `graph` maps elements to items, and checks the traversal's read set inside each `modify`.
 */
export { createGremlinApi } from './gremlin-api.ts';
