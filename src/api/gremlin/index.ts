/** The Gremlin API: traversals over WebSocket, with each vertex and edge stored as an item. */
export { createGremlinApi } from './gremlin-api.ts';
