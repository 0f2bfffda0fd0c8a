/** What the serialization formats have in common. */

import type { Steps } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import type { Layout } from '../graph/layout.ts';
import { type Argument, literal } from '../language/syntax.ts';
import { Edge, type Element, textOf, type Value, ValueMap, Vertex } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import type { Driver } from './driver.ts';

/** An encoder offers to yield after this many members of a result's collections. */
export const MEMBERS_PER_STEP = 256;
/** The estimated heap cost of an empty map. */
const CONTAINER_BYTES = 300;

/** A decoder fills this in as it reads, so that an error can still be answered under the request's id. */
export class Request {
  id: string | null = null;
  op = '';
  args = new ValueMap<Argument>();
  readonly references: Element[] = [];
  #containers = 0;

  /** The estimated memory of the decoded values, beyond the size of the message. */
  get decodedBytes(): number {
    return this.#containers * CONTAINER_BYTES;
  }

  /** Call it before building that many maps, lists or other compound values. */
  addContainers(count: number): void {
    this.#containers += count;
    if (this.#containers > LIMITS.containers)
      fail('malformed', `A request may have ${LIMITS.containers} maps and lists.`);
  }

  /** A vertex or edge argument. It is looked up before the traversal runs. */
  reference(isEdge: boolean, id: Argument): Element {
    const vertex = new Vertex({ id: textOf(literal(id)) }, []);
    const element = isEdge ? new Edge(vertex.item, [], vertex, vertex) : vertex;
    this.references.push(element);
    return element;
  }
}

export interface Page {
  readonly rows: readonly { readonly value: Value; readonly bulk: number }[];
  /** Reads the properties of elements. Undefined if the client wants only ids and labels. */
  readonly layout: Layout | undefined;
  /** Bytecode is answered with traversers; a script with plain values, each of bulk one. */
  readonly asTraversers: boolean;
  readonly driver: Driver;
}

export interface Response {
  readonly id: string | null;
  readonly code: number;
  readonly message: string;
  readonly attributes: Record<string, string | number>;
  readonly page?: Page | undefined;
}

export interface Format {
  /** Reads only the request's id and operation. This stays cheap even if the arguments are large. */
  decodeHead(body: Buffer, request: Request): void;
  decode(body: Buffer, request: Request): void;
  /** A string is sent as a text message. */
  encode(response: Response): Steps<Buffer | string>;
}

export function checkDepth(depth: number): void {
  if (depth > LIMITS.nesting) fail('malformed', 'The request is nested too deeply.');
}

/**
 * Refuses a map that contains traversals or predicates. Only the maps of args, bindings and strategies may.
 */
export function plain(argument: Argument): Argument {
  if (argument instanceof ValueMap) for (const [, value] of argument.entries()) plain(literal(value));
  return argument;
}
