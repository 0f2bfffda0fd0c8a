/** Reads requests in GraphSON 1, 2 and 3. */

import {
  isJsonObject,
  isNumeric,
  type Json,
  type JsonObject,
  numberOfText,
  parseWithLongs,
} from '../../../base/index.ts';
import { fail } from '../errors.ts';
import {
  type Argument,
  type Call,
  createPredicate,
  fromBytecode,
  isEnumType,
  literal,
  Strategy,
  token,
} from '../language/syntax.ts';
import { bigNumber, isTimeType, type NumberType, parseDecimal, typed } from '../language/typed-number.ts';
import { type Element, setOf, type Value, ValueMap } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import { checkDepth, plain, Request } from './format.ts';
import { parseTime } from './iso-times.ts';
import { hasJavaClasses, withoutJavaClasses } from './java-classes.ts';
import { countContainers, withoutArgs } from './json-outline.ts';

const NUMBER_TYPES = new Map<string, NumberType>([
  ['Byte', 'Byte'],
  ['Int16', 'Short'],
  ['Int32', 'Int32'],
  ['Int64', 'Int64'],
  ['Float', 'Float'],
  ['Double', 'Double'],
]);
/**
 * Matches a BigInteger or BigDecimal with its type name. Inside a string, quotes are escaped, so it cannot
 * match.
 */
const BIG_NUMBER =
  /("(?:gx:|java\.math\.)Big(?:Integer|Decimal)"\s*,\s*(?:"@value"\s*:\s*)?)(-?\d[\d.eE+-]*)/g;

type Field = Json | undefined;

const listIn = (json: Field): Json[] =>
  Array.isArray(json) ? json : fail('malformed', 'Expected an array.');
const objectIn = (json: Field): JsonObject =>
  isJsonObject(json) ? json : fail('malformed', 'Expected an object.');
const textIn = (json: Field): string =>
  typeof json === 'string' ? json : fail('malformed', 'Expected a string.');

function numberIn(json: Field): number | bigint {
  const number = isNumeric(json) ? json : numberOfText(textIn(json));
  return Number.isNaN(number) && json !== 'NaN' ? fail('malformed', 'Expected a number.') : number;
}

export function decodeGraphsonHead(body: Buffer, request: Request): void {
  const envelope = body.length > LIMITS.handshakeBytes ? withoutArgs(body) : body;
  if (envelope.length > LIMITS.handshakeBytes)
    fail('malformed', 'The request is too large outside its args.');
  readEnvelope(envelope, request);
}

export function decodeGraphson(body: Buffer, request: Request): void {
  // Read the id first, so that the error for too many containers can carry it.
  if (body.length > LIMITS.containers) decodeGraphsonHead(body, request);
  request.addContainers(countContainers(body));
  const read = new GraphsonReader(request).read(readEnvelope(body, request));
  request.args = read instanceof ValueMap ? read : fail('malformed', 'The args must be a map.');
}

/** Reads the bindings of a script from the text of a map. */
export function decodeBindings(text: string): { bindings: ValueMap<Argument>; references: Element[] } {
  const request = new Request();
  decodeGraphson(Buffer.from(`{"requestId":"","op":"eval","args":${text}}`), request);
  for (const [, value] of request.args.entries()) plain(value);
  return { bindings: request.args, references: request.references };
}

/** Sets the request's id and operation, and returns its arguments as JSON. */
function readEnvelope(body: Buffer, request: Request): Json {
  let json: Json;
  try {
    json = parseWithLongs(withQuotedBigNumbers(body.toString()));
  } catch {
    fail('malformed', 'The request is not valid JSON.');
  }
  const { requestId, op, args = {} } = fieldsOf(hasJavaClasses(body) ? withoutJavaClasses(json) : json);
  request.id = textIn(isJsonObject(requestId) ? requestId['@value'] : requestId);
  request.op = textIn(op);
  return args;
}

/** Puts BigInteger and BigDecimal values in quotes, so that the JSON parser does not round them. */
function withQuotedBigNumbers(text: string): string {
  return text.includes('Big') ? text.replace(BIG_NUMBER, '$1"$2"') : text;
}

function pairsIn(json: Field): [Json, Json][] {
  const flat = listIn(json);
  return Array.from({ length: flat.length / 2 }, (_, at) => [flat[2 * at] ?? null, flat[2 * at + 1] ?? null]);
}

/** Some GraphSON 3 clients send the envelope itself as a typed map. */
function fieldsOf(json: Json): JsonObject {
  const object = objectIn(json);
  return object['@type'] === 'g:Map'
    ? Object.fromEntries(pairsIn(object['@value']).map(([key, value]) => [textIn(key), value]))
    : object;
}

class GraphsonReader {
  readonly #request: Request;
  #depth = 0;

  constructor(request: Request) {
    this.#request = request;
  }

  read(json: Field): Argument {
    if (typeof json !== 'object' || json === null) return json ?? null;
    checkDepth(++this.#depth);
    let value: Argument;
    if (!isJsonObject(json)) value = this.#list(json);
    else if (typeof json['@type'] === 'string') value = this.#typed(json['@type'], json['@value']);
    else value = this.#map(Object.entries(json));
    this.#depth--;
    return value;
  }

  #argument(json: Field): Argument {
    return plain(this.read(json));
  }

  #list(json: Field): Value[] {
    return listIn(json).map((member) => literal(this.#argument(member)));
  }

  #map(entries: [Json, Field][]): ValueMap {
    return new ValueMap(
      entries.map(([key, value]) => [literal(this.#argument(key)), this.read(value) as Value]),
    );
  }

  #calls(json: Field): Call[] {
    return listIn(json ?? []).map((instruction) => {
      const [name, ...args] = listIn(instruction);
      return { name: textIn(name), args: args.map((arg) => this.#argument(arg)) };
    });
  }

  #predicate({ predicate, value }: JsonObject): Argument {
    const name = textIn(predicate);
    const members = isJsonObject(value) && value['@type'] === 'g:List' ? value['@value'] : value;
    const args = name === 'and' || name === 'or' ? listIn(members) : [value];
    return createPredicate({ name, args: args.map((arg) => this.#argument(arg)) });
  }

  #typed(qualified: string, json: Field): Argument {
    const type = qualified.slice(qualified.indexOf(':') + 1);
    const numberType = NUMBER_TYPES.get(type);
    if (numberType !== undefined) return typed(numberType, numberIn(json));
    if (isTimeType(type)) return parseTime(type, textIn(json));
    if (isEnumType(type)) return token(`${type}.${textIn(json)}`);
    if (type.endsWith('Strategy'))
      return new Strategy(type, this.#map(Object.entries(fieldsOf(objectIn(json).conf ?? objectIn(json)))));
    switch (type) {
      case 'UUID':
      case 'Char':
        return textIn(json);
      case 'BigInteger':
      case 'BigDecimal':
        return bigNumber(
          type,
          parseDecimal(isNumeric(json) ? String(json) : textIn(json)) ??
            fail('malformed', 'Expected a number.'),
        );
      case 'Date':
      case 'Timestamp':
        return numberIn(json);
      case 'OffsetDateTime':
      case 'ZonedDateTime':
        return numberIn(Date.parse(textIn(json).replace(/\[[^[]*$/, '')));
      case 'List':
        return this.#list(json);
      case 'Set':
        return setOf(this.#list(json));
      case 'Map':
        return this.#map(pairsIn(json));
      case 'Vertex':
      case 'Edge':
        return this.#request.reference(type === 'Edge', this.#argument(objectIn(json).id));
      case 'Binding':
        return this.read(objectIn(json).value);
      case 'P':
      case 'TextP':
        return this.#predicate(objectIn(json));
      case 'Bytecode':
        return fromBytecode([...this.#calls(objectIn(json).source), ...this.#calls(objectIn(json).step)]);
      case 'Lambda':
        return fail('malformed', 'Lambdas are not supported.');
      default:
        return fail('malformed', `Unknown GraphSON type encountered: ${qualified}`);
    }
  }
}
