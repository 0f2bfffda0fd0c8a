/** Elements with only some of their fields, for steps that test or reduce many and keep none. */
import { FieldExtractor, type JsonObject } from '../../../base/index.ts';
import { Edge, type Element, Vertex } from '../language/values.ts';

const NO_VERTEX = new Vertex({ id: '' }, []);

/** Reads the fields `names` of stored elements. */
export function fieldExtractor(names: Iterable<string>): FieldExtractor {
  const fields = new Set(['_isEdge', ...names]);
  return new FieldExtractor(
    Array.from(fields, (name) => [name]),
    { withLongs: true },
  );
}

/**
 * An element without a valid key or ends. Undefined if the item is not of the kind that `isEdge` asks for.
 */
export function partialElement(isEdge: boolean, fields: JsonObject): Element | undefined {
  if (fields._isEdge !== (isEdge ? true : undefined)) return undefined;
  const item = fields.id === undefined ? { id: '', ...fields } : fields;
  return isEdge ? new Edge(item, [], NO_VERTEX, NO_VERTEX) : new Vertex(item, []);
}
