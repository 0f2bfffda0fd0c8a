/** Reads GraphML, as TinkerPop, NetworkX, Gephi, Neo4j and yEd write it. */
import type { Json } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import { type GraphElement, type GraphOptions, GraphRows, graphValue } from './graph-rows.ts';
import { type BadRow, type Located, rowOrProblem, type TextFile } from './text-file.ts';
import { childNamed, type XmlElement, xmlElements } from './xml-elements.ts';

/** The keys that can hold an element's label, in order of preference. */
const LABEL_KEYS = { node: ['labelV', 'labels', 'label'], edge: ['labelE', 'label'] };

type Kind = keyof typeof LABEL_KEYS;

/** The vertices, then the edges. @throws CommandError at once if the file is not well-formed. */
export function graphmlRows(file: TextFile, options: GraphOptions): Iterable<Located | BadRow> {
  const elements = (...names: string[]) => xmlElements(file.path, file.chunks(), names);
  const keys = [...elements('key', 'hyperedge')];
  if (keys.some(({ name }) => name === 'hyperedge'))
    throw new CommandError(`${file.path} has hyperedges, which a property graph cannot hold`);
  const graph = new GraphRows(options);
  const [start = ''] = file.chunks();
  if (/edgedefault\s*=\s*.undirected/.test(start))
    options.note(
      'the graph is undirected; each edge leads from its source to its target, and both() follows it',
    );
  function* rows(): Generator<Located | BadRow> {
    for (const kind of ['node', 'edge'] as const) {
      const own = keys.filter(({ attributes }) => [kind, 'all'].includes(attributes.for ?? 'all'));
      const byId = new Map(own.map((key) => [key.attributes.id ?? '', key]));
      for (const element of elements(kind))
        yield rowOrProblem(element.line, () => {
          const read = elementOf(element, kind, byId, graph);
          const { source, target } = element.attributes;
          return kind === 'node' ? graph.vertex(read) : graph.edge(read, source, target);
        });
    }
  }
  return rows();
}

function elementOf(
  { attributes, children }: XmlElement,
  kind: Kind,
  keys: ReadonlyMap<string, XmlElement>,
  graph: GraphRows,
): GraphElement {
  const given = new Map(Array.from(keys, ([id, key]) => [id, childNamed(key, 'default')]));
  for (const child of children) if (child.name === 'data') given.set(child.attributes.key ?? '', child);
  const values = new Map<string, Json>();
  for (const [id, data] of given) {
    if (data === undefined) continue;
    const { 'attr.name': name = id, 'attr.type': type = 'string' } = keys.get(id)?.attributes ?? {};
    if (data.children.length > 0) graph.noteOnce(`the key '${name}' holds markup, which is left out`);
    else if (type === 'string' || data.text.trim() !== '')
      values.set(name, graphValue(data.text.replace(/\r\n/g, '\n'), type.toLowerCase()));
  }
  const labelKey = LABEL_KEYS[kind].find((name) => typeof values.get(name) === 'string');
  const label = labelKey && String(values.get(labelKey));
  return {
    id: attributes.id,
    // Neo4j begins each label with a colon.
    label: labelKey === 'labels' ? label?.replace(/^:/, '') : label,
    properties: [...values].filter(([name]) => name !== labelKey),
  };
}
