/** Response bodies at the metadata level that the client asks for. */
import type { HttpResponse } from '../../runtime/index.ts';
import { clientNamed } from '../protocol/index.ts';
import { type Annotations, annotationOf, type EdmValue, edmJson, isEdmValue } from './edm.ts';
import { Entity, type EntityKey, propertyName } from './entity.ts';
import { type EntityFormat, selectedProperty, transcodeEntity } from './entity-transcoder.ts';
import { TableError } from './errors.ts';
import { header, type TableRequest } from './request.ts';

const SELECT_MAX = 255;
const quote = JSON.stringify;
const BETWEEN_ELEMENTS = Buffer.from('},{');

/** The detour through UTF-8 replaces lone surrogates, which an item written through SQL may have. */
function escaped(text: string): string {
  return encodeURIComponent(Buffer.from(text).toString());
}

/** Clients double the quotes of a key, but not those of a table's name. */
export function tableLink(table: string): string {
  return `Tables('${escaped(table)}')`;
}

export function entityLink(table: string, key: EntityKey): string {
  const literal = (text: string) => escaped(text.replaceAll("'", "''"));
  return `${escaped(table)}(PartitionKey='${literal(key.partitionKey)}',RowKey='${literal(key.rowKey)}')`;
}

function member(name: string, value: EdmValue | undefined, annotations: Annotations): string {
  if (value === undefined) return `${quote(name)}:null`;
  const type = annotationOf(value, annotations);
  const text = `${quote(name)}:${edmJson(value)}`;
  return type === undefined ? text : `${quote(`${name}@odata.type`)}:"${type}",${text}`;
}

/** The keys, the Timestamp and all properties as JSON members, without braces. */
export function entityMembers(entity: Entity, annotations: Annotations): string {
  const { partitionKey, rowKey, timestamp } = entity;
  const head = `"PartitionKey":${quote(partitionKey)},"RowKey":${quote(rowKey)},"Timestamp":"${timestamp}"`;
  return head + propertyMembers(entity, annotations);
}

/** The user's properties as JSON members, each after a comma. */
export function propertyMembers({ item }: Entity, annotations: Annotations): string {
  let text = '';
  for (const name in item) {
    const value = item[name];
    if (typeof value === 'object' && isEdmValue(value))
      text += `,${member(propertyName(name), value, annotations)}`;
  }
  return text;
}

export class ODataWriter {
  readonly #request: TableRequest;
  readonly #level: string;
  readonly #annotations: Annotations;
  readonly #account: string;
  readonly #base: string;
  readonly #select: readonly string[] | undefined;
  #format: EntityFormat | undefined;

  /** `outer` is the batch that holds the request, or else the request itself. */
  constructor(request: TableRequest, outer: TableRequest, account: string) {
    const format = request.query.get('$format') ?? header(request.http, 'accept') ?? '';
    if (/atom|xml/.test(format) && !/json|\*/.test(format)) throw new TableError('AtomFormatNotSupported');
    const origin = `${outer.http.secure ? 'https' : 'http'}://${header(outer.http, 'host') ?? 'localhost'}`;
    this.#request = request;
    this.#level = /odata=(no|full)metadata/.exec(format)?.[1] ?? 'minimal';
    const agent = header(outer.http, 'x-ms-useragent') ?? header(outer.http, 'user-agent');
    const annotations = clientNamed(agent).losesWholeDoubles ? 'strings and whole doubles' : 'strings';
    this.#annotations = this.#level === 'no' ? 'none' : annotations;
    this.#account = account;
    this.#base = outer.account === undefined ? origin : `${origin}/${outer.account}`;
    this.#select = readSelect(request.query.get('$select'));
  }

  /** The members of a stored entity, for `element` or `feed`. */
  stored(body: Buffer, key: EntityKey): Buffer {
    const { table } = this.#request;
    this.#format ??= {
      hasEtag: this.#level !== 'no',
      afterEtag: this.#timestampType,
      annotations: this.#annotations,
      select: this.#select?.map(selectedProperty),
    };
    const links = this.#level === 'full' ? this.#links(table, entityLink(table, key)) : '';
    return transcodeEntity(body, this.#format, links) ?? Buffer.from(this.entity(new Entity(body)));
  }

  /** The same for any item, through its parsed form. */
  entity(entity: Entity): string {
    const annotations = this.#annotations;
    const selected = this.#select?.map((name) =>
      member(name, entity.get(name), name === 'Timestamp' ? 'none' : annotations),
    );
    const members = selected?.join(',') ?? entityMembers(entity, annotations);
    if (this.#level === 'no') return members;
    const etag = `"odata.etag":${quote(entity.etag)},`;
    if (this.#level === 'minimal') return etag + members;
    const { table } = this.#request;
    return this.#links(table, entityLink(table, entity)) + etag + this.#timestampType + members;
  }

  get #timestampType(): string {
    const isShown = this.#level === 'full' && this.#select?.includes('Timestamp') !== false;
    return isShown ? '"Timestamp@odata.type":"Edm.DateTime",' : '';
  }

  /** The members of a table, for `element` or `feed`. */
  table(name: string): Buffer {
    const links = this.#level === 'full' ? this.#links('Tables', tableLink(name)) : '';
    return Buffer.from(`${links}"TableName":${quote(name)}`);
  }

  element(set: string, members: Buffer, headers: readonly string[] = []): HttpResponse {
    return this.#response(`${set}/@Element`, '', [members], '', headers);
  }

  feed(set: string, elements: readonly Buffer[], headers: readonly string[]): HttpResponse {
    const [open, close] = elements.length === 0 ? ['"value":[', ']'] : ['"value":[{', '}]'];
    return this.#response(set, open, elements, close, headers);
  }

  /** 201 with the new element, or 204 if the client prefers no content. */
  created(set: string, link: string, members: () => Buffer, extra: readonly string[] = []): HttpResponse {
    const prefer = /return-(no-)?content/.exec(header(this.#request.http, 'prefer') ?? '')?.[0];
    const headers = [...extra, 'Location', `${this.#base}/${link}`];
    if (prefer !== undefined) headers.push('Preference-Applied', prefer);
    if (prefer === 'return-no-content') return { status: 204, headers, body: undefined };
    return { ...this.element(set, members(), headers), status: 201 };
  }

  #links(set: string, link: string): string {
    const [type, id] = [`${this.#account}.${set}`, `${this.#base}/${link}`];
    return `"odata.type":${quote(type)},"odata.id":${quote(id)},"odata.editLink":${quote(link)},`;
  }

  #response(
    fragment: string,
    open: string,
    elements: readonly Buffer[],
    close: string,
    headers: readonly string[],
  ): HttpResponse {
    const metadata =
      this.#level === 'no' ? '' : `"odata.metadata":${quote(`${this.#base}/$metadata#${fragment}`)},`;
    const type = `application/json;odata=${this.#level}metadata;streaming=true;charset=utf-8`;
    const parts: Buffer[] = [Buffer.from(`{${metadata}${open}`)];
    for (const members of elements) {
      if (parts.length > 1) parts.push(BETWEEN_ELEMENTS);
      parts.push(members);
    }
    parts.push(Buffer.from(`${close}}`));
    return { status: 200, headers: ['Content-Type', type, ...headers], body: Buffer.concat(parts) };
  }
}

function readSelect(text: string | null): string[] | undefined {
  if (text === null) return undefined;
  const names = new Set(text.split(',').map((name) => name.trim()));
  names.delete('');
  // The JavaScript client can select the ETag, which every entity carries anyway.
  if (names.size > 1) names.delete('odata.etag');
  if (names.size > SELECT_MAX || [...names].some((name) => name.length > SELECT_MAX))
    throw new TableError(
      'InvalidInput',
      `$select takes ${SELECT_MAX} names of ${SELECT_MAX} characters at most.`,
    );
  return names.size === 0 || names.has('*') || names.has('odata.etag') ? undefined : [...names];
}
