// The value notation of TinkerPop's scenarios, such as `v[marko].id` and `l[d[1].i,josh]`.
import gremlin from 'gremlin';

const { Edge, Path, Property, Vertex, VertexProperty } = gremlin.structure;

function splitMembers(text) {
  const members = [''];
  let depth = 0;
  for (const character of text) {
    depth += Number(character === '[') - Number(character === ']');
    if (character === ',' && depth === 0) members.push('');
    else members[members.length - 1] += character;
  }
  return text === '' ? [] : members;
}

/** `elements` maps names, such as `marko` and `marko-knows->josh`, to the elements of the graph. */
export function parseValue(text, elements) {
  const parse = (member) => parseValue(member, elements);
  if (Array.isArray(text)) return text.map(parse);
  if (typeof text === 'object' && text) return new Map(Object.entries(text).map(parse));
  if (/^(null|true|false)$/.test(text)) return JSON.parse(text);
  const [, kind, body, suffix] = /^(\w+)\[(.*)\](\.\w+)?$/.exec(text) ?? [];
  const members = () => splitMembers(body).map((member) => parse(member.trim()));
  const element = () => {
    const found = elements.get(body) ?? new Vertex(body, 'vertex');
    return suffix ? found.id : found;
  };
  const readers = {
    v: element,
    e: element,
    vp: () => new VertexProperty('', /-(.*)->/.exec(body)[1], parse(body.split('->')[1])),
    d: () => Number(body),
    dt: () => new Date(body),
    l: members,
    s: () => new Set(members()),
    p: () => new Path([], members()),
    m: () => parse(JSON.parse(body.replaceAll('\\"', '"'))),
    t: () => gremlin.process.t[body],
    D: () => gremlin.process.direction[{ from: 'out', to: 'in' }[body] ?? body.toLowerCase()],
    M: () => gremlin.process.merge[body],
    str: () => body,
  };
  return readers[kind] ? readers[kind]() : text;
}

/** A text for comparing results. Number types do not count, and doubles keep 12 digits. */
export function canonical(value) {
  if (value instanceof Vertex) return `v[${value.id}]`;
  if (value instanceof Edge) return `e[${value.id}]`;
  if (value instanceof VertexProperty || value instanceof Property)
    return `${value.key}->${canonical(value.value)}`;
  if (value instanceof Date) return `dt[${value.toISOString()}]`;
  if (value instanceof Path) return `p${canonical(value.objects)}`;
  if (value instanceof Map || value instanceof Set) return `{${[...value].map(canonical).sort()}}`;
  if (Array.isArray(value)) return `[${value.map(canonical)}]`;
  if (typeof value === 'number' && !Number.isInteger(value)) return String(Number(value.toPrecision(12)));
  return typeof value === 'string' ? JSON.stringify(value) : String(value);
}
