/** What the readers of graph formats share: typed values, and the rows that the Gremlin API takes. */
import { type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { RowError } from './text-file.ts';

export interface GraphOptions {
  /** Of the vertices so far, if the graph comes in several files. */
  readonly vertexIds?: Set<string> | undefined;
  readonly note: (message: string) => void;
}

export interface GraphElement {
  readonly id: string | undefined;
  readonly label: string | undefined;
  readonly properties: readonly (readonly [string, Json])[];
}

const INTEGER = /^[+-]?\d+(\.0*)?$/;
export const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
const INTEGER_TAGS = new Map(
  Object.entries({ byte: 'Byte', short: 'Short', int: '', integer: '', long: 'Int64' }),
);

/** The value of a text, by the name of a Java type. Other types stay text. @throws RowError */
export function graphValue(text: string, type: string): Json {
  const word = text.trim();
  const demand = (form: RegExp) => {
    if (!form.test(word)) throw new RowError(`'${text}' is no ${type}`);
  };
  const tag = INTEGER_TAGS.get(type);
  if (tag !== undefined) {
    demand(INTEGER);
    const value = parseExact(String(BigInt(word.replace(/\..*/, ''))));
    return tag === '' ? value : { value, type: tag };
  }
  if (type === 'float' || type === 'double') {
    // An item is JSON, which has no such numbers.
    if (/^[+-]?(nan|inf(inity)?)$/i.test(word)) return word;
    demand(DECIMAL);
    const value = Number(word);
    if (type === 'float') return { value, type: 'Float' };
    return Number.isInteger(value) ? { value, type: 'Double' } : value;
  }
  if (type !== 'bool' && type !== 'boolean') return text;
  demand(/^(true|false|[01])$/i);
  return /^[t1]/i.test(word);
}

/** Makes the rows of one file, whose vertices come first. */
export class GraphRows {
  readonly #vertexIds: Set<string>;
  /** How many edges have asked for each id. */
  readonly #edgeCounts = new Map<string, number>();
  readonly #noted = new Set<string>();
  readonly #note: GraphOptions['note'];

  constructor({ vertexIds = new Set(), note }: GraphOptions) {
    this.#vertexIds = vertexIds;
    this.#note = note;
  }

  vertex({ id, label, properties }: GraphElement): string {
    if (!id) throw new RowError('the vertex has no id');
    this.#vertexIds.add(id);
    return stringifyJson({ id, label: label || 'vertex', properties: this.#named(properties) });
  }

  /** Other databases number vertices and edges apart. Here both are items, and need different ids. */
  edge(element: GraphElement, outV: string | undefined, inV: string | undefined): string {
    if (!outV || !inV) throw new RowError('the edge lacks one of its ends');
    const label = element.label || 'edge';
    let id = element.id || `${outV}-${label}-${inV}`;
    const count = (this.#edgeCounts.get(id) ?? 0) + 1;
    this.#edgeCounts.set(id, count);
    if (count > 1) id += `:${count}`;
    if (count > 1 && element.id) this.noteOnce("edges that repeat an id get a suffix, such as ':2'");
    for (; this.#vertexIds.has(id); id = `e:${id}`)
      this.noteOnce("edges that have the id of a vertex get the prefix 'e:'");
    return stringifyJson({ id, label, outV, inV, properties: this.#named(element.properties) });
  }

  noteOnce(message: string): void {
    if (!this.#noted.has(message)) this.#note(message);
    this.#noted.add(message);
  }

  #named(properties: GraphElement['properties']): Json {
    return Object.fromEntries(
      properties.map(([name, value]) => {
        if (name !== 'id' && name !== 'label') return [name, value];
        this.noteOnce(`the property '${name}' becomes '${name}_', because its name is reserved`);
        return [`${name}_`, value];
      }),
    );
  }
}
