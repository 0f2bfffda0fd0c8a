/**
 * Vertices and edges, through Gremlin. The editor shows `id`, `label`, an edge's ends, and `properties`.
 * In a vertex's `properties`, an array holds the several values of one key.
 */
import { type Scope, STALE_MESSAGE, segmentsOf } from '../api/items.ts';
import { etagOf, type Item, isItem, jsonOf, parseItem, parseJson, pretty, standFor } from '../api/json.ts';
import { type Page, runStatement, type StatementOptions } from '../api/sql.ts';
import { type ItemSource, keyPathsOf } from './item-source.ts';

type Element = { id: string; label: string; outV?: string; inV?: string; properties: Item };
type Entry = { value: unknown; properties?: Item };

const WITH_ETAGS = "g.withStrategies(ProjectionStrategy.build().IncludeSystemProperties('_etag').create())";
const MEMBERS = ['id', 'label', 'outV', 'inV', 'properties'];

/** A vertex's values with their meta-properties, which the editor does not show. */
const vertexEntries = new WeakMap<Item, Map<string, Entry[]>>();

/** The arguments that give `property()` the meta-properties of one value. */
function metaOf(item: Item | undefined, name: string, at: number): string {
  const meta = (item && vertexEntries.get(item)?.get(name)?.[at]?.properties) ?? {};
  return Object.entries(meta)
    .flat()
    .map((one) => `,${literal(one)}`)
    .join('');
}

function literal(value: unknown): string {
  if (typeof value === 'string') return `'${JSON.stringify(value).slice(1, -1).replaceAll("'", "\\'")}'`;
  if (isItem(value)) throw new Error('A property holds strings, numbers, booleans or lists of them.');
  return Array.isArray(value) ? `[${value.map(literal).join()}]` : JSON.stringify(value ?? null);
}

function itemOf(row: unknown): Item {
  const { id, label, outV, inV, properties = {} } = row as Element;
  const valueIn = (entries: Entry[]) => {
    const values = entries.map(({ value }) => value);
    return values.length === 1 && !Array.isArray(values[0]) ? values[0] : values;
  };
  const entries = outV === undefined ? (Object.entries(properties) as [string, Entry[]][]) : undefined;
  const { _etag, ...own } = entries
    ? Object.fromEntries(entries.map(([key, list]) => [key, valueIn(list)]))
    : properties;
  const head = outV === undefined ? { id, label } : { id, label, outV, inV };
  const item = standFor(
    { ...head, ...own, ...head },
    { json: JSON.stringify({ ...head, properties: own }), etag: String(_etag) },
  );
  vertexEntries.set(item, new Map(entries));
  return item;
}

function parseElement(text: string): Element {
  const element = { properties: {}, ...parseItem(text) } as Element;
  const unknown = Object.keys(element).find((name) => !MEMBERS.includes(name));
  if (unknown !== undefined)
    throw new Error(`An element has no member "${unknown}". Put it in "properties".`);
  const { id, label, outV, inV, properties } = element;
  if (
    typeof id !== 'string' ||
    typeof label !== 'string' ||
    !isItem(properties) ||
    typeof outV !== typeof inV
  )
    throw new Error('An element needs an "id", a "label" and "properties"; an edge also "outV" and "inV".');
  return element;
}

/** Writes the traversals of one graph. `keyNames` are the properties of its partition key. */
function traversalsOf(keyNames: string[]) {
  const keyOf = ({ id, outV, properties }: Element) =>
    outV === undefined ? [id, ...keyNames.map((name) => properties[name] ?? null)] : [id, { outV }];
  const find = ([id, ...rest]: unknown[]) => {
    if (isItem(rest[0])) return `V(${literal(rest[0].outV)}).outE().hasId(${literal(id)})`;
    const conditions = keyNames.map((name, at) =>
      rest[at] === null ? '' : `.has(${literal(name)},${literal(rest[at])})`,
    );
    return `V(${literal(id)})${conditions.join('')}`;
  };
  const set = ({ outV, properties }: Element, names: string[], version?: Item) =>
    names
      .flatMap((name) => {
        const value = properties[name] ?? null;
        const values = outV === undefined && Array.isArray(value) ? value : [value];
        if (value === null || values.length === 0) return `.sideEffect(properties(${literal(name)}).drop())`;
        const cardinality = (at: number) =>
          outV === undefined && !keyNames.includes(name) ? (at ? 'list,' : 'single,') : '';
        return values.map(
          (one, at) =>
            `.property(${cardinality(at)}${literal(name)},${literal(one)}${metaOf(version, name, at)})`,
        );
      })
      .join('');
  const add = (element: Element, version?: Item) => {
    const { id, label, outV, inV, properties } = element;
    const start =
      outV === undefined
        ? `addV(${literal(label)})`
        : `V(${literal(outV)}).addE(${literal(label)}).to(V(${literal(inV)}))`;
    const names = Object.keys(properties).filter((name) => properties[name] !== null);
    return `${start}.property('id',${literal(id)})${set(element, names, version)}`;
  };
  return { keyOf, find, set, add };
}

export function graphElements(scope: Scope, isEdges: boolean): ItemSource {
  const paths = keyPathsOf(scope);
  const keyNames = paths
    .map(segmentsOf)
    .flatMap((path) => (path.length === 1 && !MEMBERS.includes(path.join()) ? path : []));
  const { keyOf, find, set, add } = traversalsOf(keyNames);
  const run = async (region: string, steps: string, options?: StatementOptions): Promise<Page<Item>> => {
    const page = await runStatement(region, 'gremlin', scope, `${WITH_ETAGS}.${steps}`, options);
    return { ...page, rows: page.rows.map(itemOf) };
  };
  const count = async (region: string, text: string, options?: StatementOptions) =>
    Number((await runStatement(region, 'gremlin', scope, `${text}.count()`, options)).rows[0]);
  const matching = (filter: string) => (isEdges ? 'E()' : 'V()') + filter.trim().replace(/^\.?(?=.)/s, '.');
  const writeIfCurrent = async (base: Item, steps: string) => {
    const current = `${WITH_ETAGS}.${find(keyOf(parseElement(jsonOf(base))))}.has('_etag',${literal(etagOf(base))})`;
    if ((await count(scope.writer, current + steps)) === 0) throw new Error(STALE_MESSAGE);
  };
  /** With a `version`, writes all properties, and takes their meta-properties from it. */
  const update = (element: Element, base: Item, version?: Item) => {
    const old = parseElement(jsonOf(base));
    if (
      JSON.stringify([keyOf(old), old.label, old.inV]) !==
      JSON.stringify([keyOf(element), element.label, element.inV])
    )
      throw new Error('The id, label, partition key and ends of an element cannot be changed.');
    const names = Object.keys({ ...old.properties, ...element.properties });
    if (version) {
      const own = names.filter((name) => !keyNames.includes(name));
      return writeIfCurrent(base, set(element, own, version));
    }
    const changed = names.filter(
      (name) => JSON.stringify(old.properties[name]) !== JSON.stringify(element.properties[name]),
    );
    const withMeta = changed.find((name) =>
      vertexEntries
        .get(base)
        ?.get(name)
        ?.some((one) => one.properties),
    );
    if (withMeta !== undefined)
      throw new Error(`"${withMeta}" has meta-properties. Change it in the Query tab.`);
    return writeIfCurrent(base, set(element, changed));
  };
  const save = async (element: Element, base?: Item, version?: Item) => {
    await (base ? update(element, base, version) : run(scope.writer, add(element, version)));
    const [saved] = (await run(scope.writer, find(keyOf(element)))).rows;
    if (saved === undefined) throw new Error('The element, or the vertex at "outV", does not exist.');
    return saved;
  };
  const properties = Object.fromEntries(keyNames.map((name) => [name, '']));
  return {
    scope,
    template: pretty(
      isEdges ? { id: '', label: '', outV: '', inV: '', properties: {} } : { id: '', label: '', properties },
    ),
    exampleFilter: "has('price', gt(10))",
    keyFields: ['id', 'label'],
    keyText: `partition key ${paths.join(', ') || 'none'}`,
    addressOf: (item) => ({ id: String(item.id), key: JSON.stringify(keyOf(parseElement(jsonOf(item)))) }),
    idFilter: (id) => `hasId(${literal(id)})`,
    // The last step leaves only elements, whatever the user's steps return.
    list: (filter, continuation) =>
      run(scope.reader, `${matching(filter)}.where(label())`, { continuation, readOnly: true }),
    count: (filter) => count(scope.reader, `g.${matching(filter)}`, { readOnly: true }),
    read: async (region, { key }) => (await run(region, find(parseJson(key)))).rows[0] ?? null,
    save: (text, base) => save(parseElement(text), base),
    restore: (version, base) => save(parseElement(jsonOf(version)), base, version),
    async decode(stored) {
      const { rows } = await runStatement(scope.reader, 'gremlin', scope, stored, { stored: true });
      return rows.map(itemOf)[0] ?? null;
    },
    remove: (item) => writeIfCurrent(item, '.sideEffect(drop())'),
  };
}
