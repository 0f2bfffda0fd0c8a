import {
  isJsonObject,
  type Json,
  type JsonObject,
  parseWithLongs,
  plainScalar,
  stringifyWithLongs,
} from '../../base/index.ts';
import type { ContainerPath } from '../../engine/index.ts';
import { checkItemId, MODEL_ID_BYTES_MAX, type Throughput } from '../../resource/index.ts';
import {
  type ApiContext,
  CREATED,
  type ItemTransfer,
  imitatesAzure,
  KEPT,
  REPLACED,
  type RowOutcome,
  type Statement,
  scanPages,
  type Transfer,
  textIn,
  unlessExisting,
  withKey,
  writeEach,
} from '../protocol/index.ts';
import { fail, GremlinError } from './errors.ts';
import { itemOfRow, parseRow, rowOfItem } from './graph/element-rows.ts';
import { BIRTH, type ItemKey, isReborn, Layout } from './graph/layout.ts';
import { elementKey, Vertex } from './language/values.ts';

const PAGE_SIZE = 1000;

const parse = (body: Buffer | string): JsonObject => parseWithLongs(String(body)) as JsonObject;

export class ElementTransfer implements ItemTransfer {
  charge = 0;
  readonly #context: ApiContext;
  readonly #path: ContainerPath;
  readonly #continuation: string;
  readonly #transaction: string | undefined;
  readonly #vertices = new Map<string, Promise<Vertex | undefined>>();
  #knownLayout: Layout | undefined;

  constructor(context: ApiContext, { database, container, continuation = 'v', transaction }: Statement) {
    this.#context = context;
    this.#path = { database, container };
    this.#continuation = continuation;
    this.#transaction = transaction;
  }

  get #layout(): Layout {
    const { resources } = this.#context.engine;
    this.#knownLayout ??= new Layout(resources.containerOf(this.#path).definition.partitionKey);
    return this.#knownLayout;
  }

  describe(): JsonObject {
    if (this.#path.container === '') return {};
    const { definition, keyNames } = this.#layout;
    return { keyFields: ['id', 'outV', ...keyNames], partitionKey: definition.paths.join() };
  }

  async create(definition: JsonObject, throughput: Throughput | undefined): Promise<void> {
    const { resources } = this.#context.engine;
    const { database, container: id } = this.#path;
    const paths = (textIn(definition, 'partitionKey') ?? '/id').split(',');
    const partitionKey = { paths, kind: paths.length > 1 ? 'MultiHash' : 'Hash', version: 2 };
    await (id === ''
      ? resources.createDatabase({ id: database }, throughput, { api: 'gremlin' })
      : resources.createContainer(database, { id, partitionKey }, throughput)
    ).catch(unlessExisting);
  }

  /** A continuation is `v` or `e` for the pass, and the position in it. */
  async read() {
    const [pass, position] = [this.#continuation[0], this.#continuation.slice(1)];
    const page = await this.#context.engine.items.list({
      path: this.#path,
      transaction: this.#transaction,
      itemCountMax: PAGE_SIZE,
      ...(position !== '' && { continuation: position }),
    });
    this.charge += page.charge;
    const items = page.rows.map(parse).filter(({ _isEdge }) => _isEdge === (pass === 'e' || undefined));
    const areAttached = await Promise.all(items.map((item) => pass !== 'e' || this.#isAttached(item)));
    const rows = items
      .filter((_, at) => areAttached[at])
      .map((item) => stringifyWithLongs(rowOfItem(this.#layout, item)));
    const last = pass === 'e' ? undefined : 'e';
    return { rows, continuation: page.continuation === undefined ? last : pass + page.continuation };
  }

  /** No traversal shows an edge that has outlived one of its vertices. */
  async #isAttached(edge: JsonObject): Promise<boolean> {
    const ends = this.#layout.endsOf(edge, this.#layout.partitionKeyOf(edge));
    const [source, sink] = await Promise.all(ends.map((end) => this.#vertexAt(end)));
    if (source === undefined || sink === undefined) return false;
    return (
      !isReborn(source, edge._vertexRid, edge._vertexMark) && !isReborn(sink, edge._sinkRid, edge._sinkMark)
    );
  }

  #cached(name: string, load: () => Promise<Vertex | undefined>): Promise<Vertex | undefined> {
    const loading = this.#vertices.get(name) ?? load();
    this.#vertices.set(name, loading);
    return loading;
  }

  #vertexAt({ id, partitionKey }: ItemKey): Promise<Vertex | undefined> {
    return this.#cached(elementKey(partitionKey, id), async () => {
      const request = { path: this.#path, keys: [{ id, partitionKey }], transaction: this.#transaction };
      const { rows, charge } = await this.#context.engine.items.readMany(request);
      this.charge += charge;
      const [item] = rows.map(parse);
      return item && item._isEdge === undefined ? new Vertex(item, partitionKey) : undefined;
    });
  }

  #vertexNamed(id: string): Promise<Vertex | undefined> {
    return this.#cached(JSON.stringify({ id }), async () => {
      const filter = { kind: 'in', path: ['id'], values: [id] } as const;
      const found: JsonObject[] = [];
      for await (const { rows } of scanPages(
        this.#context.engine.items,
        { path: this.#path, filter },
        { payer: this },
      )) {
        found.push(...rows.map(parse).filter((item) => item.id === id && item._isEdge === undefined));
        if (found.length > 1)
          fail('runtime', `Several vertices have the id '${id}'; give outVPartition and inVPartition.`);
      }
      return found[0] && new Vertex(found[0], this.#layout.partitionKeyOf(found[0]));
    });
  }

  async #endOf(row: JsonObject, name: 'outV' | 'inV'): Promise<Vertex> {
    const id = String(row[name] ?? fail('runtime', `An edge needs '${name}'.`));
    const given = row[`${name}Partition`];
    const key: Json[] = given === undefined ? [] : [given].flat();
    const isPlaced = key.length === this.#layout.definition.paths.length;
    const placed = isPlaced ? await this.#vertexAt({ id, partitionKey: key.map(plainScalar) }) : undefined;
    // The rows may come from a graph with another partition key.
    const vertex = placed ?? (await this.#vertexNamed(id));
    return vertex ?? fail('runtime', `The vertex '${id}' at "${name}" does not exist.`);
  }

  async write({ rows, keepsExisting }: Transfer): Promise<RowOutcome[]> {
    const entries = rows.map((text, at) => ({ text, at, isEdge: /"outV"\s*:/.test(text) }));
    const outcomes: RowOutcome[] = [];
    for (const isEdge of [false, true]) {
      const group = entries.filter((entry) => entry.isEdge === isEdge);
      // The client repeats such a vertex, and an edge must not be refused for the lack of it.
      const delay = outcomes.find(
        (one) => one !== undefined && [408, 429, 449, 503].includes(one.statusCode),
      );
      const results = await writeEach(
        group,
        GremlinError,
        async ({ text }) => delay ?? this.#put(text, keepsExisting),
      );
      for (const [place, { at }] of group.entries()) outcomes[at] = results[place] as RowOutcome;
    }
    return outcomes;
  }

  async #put(text: string, keepsExisting: boolean): Promise<RowOutcome> {
    const { engine, runtime } = this.#context;
    const layout = this.#layout;
    const row = parseRow(text);
    if (!isJsonObject(row)) return fail('runtime', 'An element is a JSON object.');
    const item = itemOfRow(row, {
      layout,
      newId: () => runtime.uuid(),
      storesTypes: !imitatesAzure(this.#context),
    });
    checkItemId(item.id, MODEL_ID_BYTES_MAX);
    if (row.outV !== undefined)
      layout.addEdgeFields(item, await this.#endOf(row, 'outV'), await this.#endOf(row, 'inV'));
    const target = { path: this.#path, id: String(item.id), partitionKey: layout.partitionKeyOf(item) };
    let outcome = CREATED;
    const { charge } = await engine.items.modify(target, (current) => {
      outcome = current === undefined ? CREATED : keepsExisting ? KEPT : REPLACED;
      const old = current && parse(current.body);
      if (old && !old._isEdge !== !item._isEdge)
        outcome = { statusCode: 400, message: `A vertex and an edge cannot share the id '${item.id}'.` };
      if (outcome.statusCode >= 400) return { kind: 'keep' };
      // A replaced vertex is the same vertex, and keeps its edges.
      const birth = item._isEdge ? undefined : old?.[BIRTH];
      const body = stringifyWithLongs(birth === undefined ? item : { ...item, [BIRTH]: birth });
      return { kind: 'put', body: Buffer.from(body) };
    });
    this.charge += charge;
    return withKey(outcome, { ...target.partitionKey }, target.id);
  }
}
