/**
 * Vertices and edges, through Gremlin. The editor shows `id`, `label`, an edge's ends, and `properties`.
 * In a vertex's `properties`, an array holds the several values of one key. Values are GraphSON, except that
 * an Int32 is a bare number. They go back to the server as bindings, because some types have no literal.
 */
import { type Scope, STALE_MESSAGE, segmentsOf } from '../api/items.ts';
import { etagOf, type Item, isItem, jsonOf, parseItem, parseJson, pretty, standFor } from '../api/json.ts';
import { type Page, runStatement, type StatementOptions } from '../api/sql.ts';
import { type ItemSource, keyPathsOf } from './item-source.ts';
import { originsOf } from './list-origins.ts';

type Element = { id: string; label: string; outV?: string; inV?: string; properties: Item };
/** One value of a key, with its meta-properties. */
type Entry = { value: unknown; properties?: Item };
type Wrapped<Value> = { '@value': Value };

const WITH_ETAGS = "g.withStrategies(ProjectionStrategy.build().IncludeSystemProperties('_etag').create())";
const MEMBERS = ['id', 'label', 'outV', 'inV', 'properties'];

/** The entries of an element by key. The editor does not show their meta-properties. */
const storedEntries = new WeakMap<Item, Map<string, Entry[]>>();

/** Replaces each GraphSON wrapper whose type passes the test by its value. */
function unwrapped(value: unknown, isBare: (type: unknown) => boolean = () => true): unknown {
  if (Array.isArray(value)) return value.map((member) => unwrapped(member, isBare));
  if (!isItem(value)) return value;
  if ('@type' in value) return isBare(value['@type']) ? value['@value'] : value;
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, unwrapped(member, isBare)]));
}

/** A value of the editor as GraphSON. As in a script, a point or an exponent makes a bare number a Double. */
function graphsonOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(graphsonOf);
  if (isItem(value)) {
    if ('@type' in value) return { '@type': value['@type'], '@value': value['@value'] };
    throw new Error('A property holds strings, booleans, numbers, values with a "@type", or lists of them.');
  }
  const digits = JSON.stringify(value);
  if (!/^-?\d/.test(digits)) return value;
  if (/[.e]/i.test(digits)) return { '@type': 'g:Double', '@value': value };
  return BigInt.asIntN(64, BigInt(digits)) === BigInt(digits)
    ? value
    : { '@type': 'gx:BigInteger', '@value': value };
}

function literal(value: unknown): string {
  if (typeof value === 'string') return `'${JSON.stringify(value).slice(1, -1).replaceAll("'", "\\'")}'`;
  return JSON.stringify(value ?? null);
}

function itemOf(row: unknown): Item {
  const { id, label, outV, inV, properties = {} } = parseJson<Wrapped<Element>>(String(row), true)['@value'];
  const entries = Object.entries(properties).map(([key, given]): [string, Entry[]] => [
    key,
    ([given].flat() as Wrapped<Entry>[]).map(({ '@value': entry }) => ({
      value: unwrapped(entry.value, (type) => type === 'g:Int32'),
      properties: entry.properties,
    })),
  ]);
  const valueIn = (list: Entry[]) => {
    const values = list.map(({ value }) => value);
    return outV !== undefined || (values.length === 1 && !Array.isArray(values[0])) ? values[0] : values;
  };
  const { _etag, ...own } = Object.fromEntries(entries.map(([key, list]) => [key, valueIn(list)]));
  const head = outV === undefined ? { id, label } : { id, label, outV, inV };
  const item = standFor(
    { ...head, ...(unwrapped(own) as Item), ...head },
    { json: JSON.stringify({ ...head, properties: own }), etag: String(_etag) },
  );
  storedEntries.set(item, new Map(entries));
  return item;
}

function parseElement(text: string): Element {
  const element = { properties: {}, ...parseItem(text, true) } as Element;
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

/** A key's values in the editor, with the meta-properties of the `old` values from which they came. */
function entriesOf({ outV, properties }: Element, name: string, old: Entry[] = []): Entry[] {
  const given = properties[name] ?? null;
  const values = given === null ? [] : outV === undefined && Array.isArray(given) ? given : [given];
  const origins = originsOf(
    old.map(({ value }) => value),
    values,
  );
  return values.map((value, at) => ({ value, properties: old[origins[at] ?? -1]?.properties }));
}

/** Steps, and the values of their variables. */
interface Script {
  steps: string;
  bindings?: string;
}

/** Writes the traversals of one graph. `keyNames` are the properties of its partition key. */
function traversalsOf(keyNames: string[]) {
  const keyOf = ({ id, outV, properties }: Element) =>
    outV === undefined
      ? [id, ...keyNames.map((name) => unwrapped(properties[name] ?? null))]
      : [id, { outV }];
  const find = ([id, ...rest]: unknown[]) => {
    if (isItem(rest[0])) return `V(${literal(rest[0].outV)}).outE().hasId(${literal(id)})`;
    const conditions = keyNames.map((name, at) =>
      rest[at] === null ? '' : `.has(${literal(name)},${literal(rest[at])})`,
    );
    return `V(${literal(id)})${conditions.join('')}`;
  };
  /**
   * Gives the keys `names` the values of `element`, with the meta-properties of `version`. Only consecutive
   * `property()` steps make one write, so a key is removed by null. A list that has only grown since `base`
   * is appended to, which keeps the ids of its values.
   */
  const set = (element: Element, names: string[], version?: Item, base?: Item): Script => {
    const bindings: Item = {};
    let count = 0;
    const bind = (value: unknown) => {
      bindings[`v${++count}`] = graphsonOf(value);
      return `v${count}`;
    };
    const steps = names.flatMap((name) => {
      const entries = entriesOf(element, name, version && storedEntries.get(version)?.get(name));
      if (entries.length === 0) return `.property(${literal(name)},null)`;
      const old = (base && storedEntries.get(base)?.get(name)) ?? [];
      const hasGrown = old.every((one, at) => JSON.stringify(one) === JSON.stringify(entries[at]));
      const hasCardinality = element.outV === undefined && !keyNames.includes(name);
      return entries
        .map(({ value, properties = {} }, at) => {
          const meta = Object.entries(properties).map(([key, one]) => `,${literal(key)},${bind(one)}`);
          const cardinality = hasCardinality ? (at > 0 ? 'list,' : 'single,') : '';
          return `.property(${cardinality}${literal(name)},${bind(value)}${meta.join('')})`;
        })
        .slice(hasGrown ? old.length : 0);
    });
    return { steps: steps.join(''), bindings: JSON.stringify(bindings) };
  };
  const add = (element: Element, version?: Item): Script => {
    const { id, label, outV, inV, properties } = element;
    const start =
      outV === undefined
        ? `addV(${literal(label)})`
        : `V(${literal(outV)}).addE(${literal(label)}).to(V(${literal(inV)}))`;
    const names = Object.keys(properties).filter((name) => entriesOf(element, name).length > 0);
    const { steps, bindings } = set(element, names, version);
    return { steps: `${start}.property('id',${literal(id)})${steps}`, bindings };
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
    const page = await runStatement(region, 'gremlin', scope, `${WITH_ETAGS}.${steps}`, {
      ...options,
      typed: true,
    });
    return { ...page, rows: page.rows.map(itemOf) };
  };
  const count = async (region: string, text: string, options?: StatementOptions) =>
    Number((await runStatement(region, 'gremlin', scope, `${text}.count()`, options)).rows[0]);
  const matching = (filter: string) => (isEdges ? 'E()' : 'V()') + filter.trim().replace(/^\.?(?=.)/s, '.');
  const writeIfCurrent = async (base: Item, { steps, bindings }: Script) => {
    const current = `${WITH_ETAGS}.${find(keyOf(parseElement(jsonOf(base))))}.has('_etag',${literal(etagOf(base))})`;
    if ((await count(scope.writer, current + steps, { bindings, lenient: true })) === 0)
      throw new Error(STALE_MESSAGE);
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
    return writeIfCurrent(base, set(element, changed, base, base));
  };
  const create = ({ steps, bindings }: Script) => run(scope.writer, steps, { bindings });
  const save = async (element: Element, base?: Item, version?: Item) => {
    await (base ? update(element, base, version) : create(add(element, version)));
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
      const { rows } = await runStatement(scope.reader, 'gremlin', scope, stored, {
        stored: true,
        typed: true,
      });
      return rows.map(itemOf)[0] ?? null;
    },
    remove: (item) => writeIfCurrent(item, { steps: '.sideEffect(drop())' }),
  };
}
