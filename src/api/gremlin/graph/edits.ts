/** How `property()` and the `drop()` of a property change an item. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import type { Runtime } from '../../../runtime/index.ts';
import { fail } from '../errors.ts';
import { typeOf } from '../language/syntax.ts';
import {
  Element,
  isEqual,
  isRounded,
  isScalar,
  isWrapped,
  type Property,
  plainValue,
  textOf,
  type Value,
  VertexProperty,
} from '../language/values.ts';
import { entriesOf, type Layout } from './layout.ts';
import { fromJson, isTagField, tagField, tagOf } from './type-tags.ts';

/** A change of some fields, which can be applied to any version of the element. */
export interface Edit {
  readonly element: Element;
  readonly names: readonly string[];
  /** Set if the edit consists of `property()` calls on an element. */
  readonly assignments?: readonly Assignment[];
  /** Set if the edit assigns meta-properties: the id of their value, and their names. */
  readonly meta?: readonly [string, readonly string[]];
  apply(item: JsonObject): void;
}

/** One `property()` call. A null value removes the property. */
export interface Assignment {
  readonly name: string;
  readonly value: Value;
  readonly cardinality?: string | undefined;
  readonly meta?: readonly Assignment[];
}

export function storedValue(value: Value): Json {
  if (Array.isArray(value)) return value.map(storedValue);
  if (isWrapped(value)) return storedValue(plainValue(value));
  if (typeof value === 'number' && !Number.isFinite(value)) fail('runtime', `${value} cannot be stored.`);
  if (value === null || isScalar(value)) return value as Json;
  return fail('runtime', `Cannot create ValueField on non-primitive type ${typeOf(value)}.`);
}

/** The element whose item stores the properties of `owner`. */
export function elementOf(owner: Value): Element {
  if (owner instanceof VertexProperty) return owner.owner;
  return owner instanceof Element ? owner : fail('runtime', `'${textOf(owner)}' cannot have properties.`);
}

export class Editor {
  readonly #layout: Layout;
  readonly #runtime: Runtime;
  readonly #storesTypes: boolean;

  constructor(layout: Layout, runtime: Runtime, storesTypes: boolean) {
    this.#storesTypes = storesTypes;
    this.#layout = layout;
    this.#runtime = runtime;
  }

  setProperties(owner: Value, assignments: readonly Assignment[]): Edit {
    if (!(owner instanceof VertexProperty)) {
      return {
        element: elementOf(owner),
        names: assignments.map(({ name }) => name).filter((name) => !this.#layout.isFixed(name)),
        assignments,
        apply: (item) => {
          for (const assignment of assignments) this.assign(item, assignment);
        },
      };
    }
    if (owner.key === 'ttl') fail('runtime', "The property 'ttl' cannot have meta-properties.");
    const edit = this.#editEntries(owner, (entries) => {
      for (const entry of entries.filter(({ id }) => String(id) === owner.id)) {
        this.#assignMeta(entry, assignments);
        owner.meta = entry._meta as JsonObject | undefined;
      }
      return entries;
    });
    return { ...edit, meta: [owner.id, assignments.map(({ name }) => name)] };
  }

  /**
   * Undefined for the partition key, which stays, so that `properties().drop()` works in a partitioned graph.
   */
  dropProperty(property: Property): Edit | undefined {
    if (!(property instanceof VertexProperty))
      return this.setProperties(property.owner, [{ name: property.key, value: null }]);
    if (this.#layout.isFixed(property.key)) return undefined;
    return this.#editEntries(property, (entries) => entries.filter(({ id }) => String(id) !== property.id));
  }

  assign(item: JsonObject, assignment: Assignment): void {
    const { name, value, cardinality = 'single', meta = [] } = assignment;
    if (this.#layout.isFixed(name)) {
      if (item[name] !== plainValue(value)) fail('runtime', `The property '${name}' is read-only.`);
    } else if (item._isEdge || name === 'ttl' || (value === null && cardinality === 'single')) {
      this.#assignPlain(item, assignment, item._isEdge === true);
    } else if (value !== null) {
      const kept = cardinality === 'single' ? [] : entriesOf(item, name);
      const same =
        cardinality === 'set' &&
        kept.find(({ _value = null, _type }) => isEqual(fromJson(_value, _type), value));
      const _type = this.#tagOf(value);
      const entry = same || { id: this.#runtime.uuid(), _value: storedValue(value), ...(_type && { _type }) };
      this.#assignMeta(entry, meta);
      item[name] = same ? kept : [...kept, entry];
    }
  }

  #tagOf(value: Value): Json | undefined {
    if (this.#storesTypes) return tagOf(value);
    const rounded = [value].flat().find(isRounded);
    if (rounded !== undefined) fail('runtime', `${textOf(rounded)} cannot be stored without rounding.`);
    return undefined;
  }

  #assignPlain(fields: JsonObject, { name, value, meta }: Assignment, isTagged: boolean): void {
    if (meta?.length) fail('runtime', `The property '${name}' cannot have meta-properties.`);
    if (name === '__proto__' || isTagField(name)) fail('runtime', `'${name}' cannot be a property key.`);
    if (value === null) delete fields[name];
    else fields[name] = storedValue(value);
    const tag = isTagged ? this.#tagOf(value) : undefined;
    if (tag === undefined) delete fields[tagField(name)];
    else fields[tagField(name)] = tag;
  }

  #assignMeta(entry: JsonObject, assignments: readonly Assignment[]): void {
    const meta = isJsonObject(entry._meta) ? entry._meta : {};
    for (const assignment of assignments) this.#assignPlain(meta, assignment, true);
    if (Object.keys(meta).length > 0) entry._meta = meta;
    else delete entry._meta;
  }

  #editEntries({ owner, key }: VertexProperty, change: (entries: JsonObject[]) => JsonObject[]): Edit {
    if (this.#layout.isFixed(key)) fail('runtime', `The property '${key}' is read-only.`);
    const apply = (item: JsonObject): void => {
      const entries = change(entriesOf(item, key));
      if (entries.length > 0) item[key] = entries;
      else delete item[key];
    };
    return { element: owner, names: [key], apply };
  }
}
