// Sends a script in GraphSON 3, and turns the response into text that two servers can be compared by.
const MIME_TYPE = 'application/vnd.gremlin-v3.0+json';
const REQUEST_ID = { '@type': 'g:UUID', '@value': '00000000-0000-4000-8000-000000000000' };
const SUFFIXES = { Int32: '', Int64: 'L', Int16: 's', Byte: 'b', BigInteger: 'n', BigDecimal: 'm' };
/** Quoted before parsing, so that no digit is lost. */
const NUMBER = /("@value":)(-?\d[\d.eE+-]*)/g;

function frame(op, args) {
  const body = JSON.stringify({ requestId: REQUEST_ID, op, processor: '', args });
  return Buffer.concat([Buffer.of(MIME_TYPE.length), Buffer.from(MIME_TYPE + body)]);
}

/** Floats keep 10 digits, because the order of a sum changes the last. Generated ids are left out. */
function textOf(json, isOrdered) {
  if (json?.['@type'] === undefined) return JSON.stringify(json);
  const [type, value] = [json['@type'].split(':')[1], json['@value']];
  const text = (member) => textOf(member, isOrdered);
  const pairs = (show) => value.flatMap((key, at) => (at % 2 === 0 ? show(key, value[at + 1]) : []));
  const listed = (texts) => (isOrdered ? texts : texts.sort()).join(', ');
  if (Object.hasOwn(SUFFIXES, type)) return value + SUFFIXES[type];
  switch (type) {
    case 'Double':
    case 'Float':
      return `${Number(Number(value).toPrecision(type === 'Float' ? 6 : 10))}${type[0].toLowerCase()}`;
    case 'List':
      return `[${listed(value.map(text))}]`;
    // A list in which each member has a count.
    case 'BulkSet':
      return `[${listed(pairs((member, count) => Array(Number(count['@value'])).fill(text(member))))}]`;
    case 'Set':
      return `{${value.map(text).sort().join(', ')}}`;
    case 'Map':
      return `[${listed(pairs((key, member) => `${text(key)}: ${text(member)}`)) || ':'}]`;
    case 'Tree':
      return `tree[${value
        .map((node) => `${text(node.key)}: ${text(node.value)}`)
        .sort()
        .join(', ')}]`;
    case 'Path':
      return `path[${value.objects['@value'].map((one, at) => text(one) + text(value.labels['@value'][at]))}]`;
    case 'Vertex':
    case 'Edge':
      return `${type}(${text(value.id)}, ${value.label}, ${Object.keys(value.properties ?? {}).sort()})`;
    case 'VertexProperty':
    case 'Property':
      return `${type}(${value.key ?? value.label}, ${text(value.value)})`;
    default:
      return `${type}(${JSON.stringify(value)})`;
  }
}

/**
 * The results with their types, or `error`. `connection` has `send(bytes)` and `receive()`.
 * Only a script that begins with `inject()` or has `order()` fixes the order of its results and lists.
 */
export async function answerOf(connection, script, sasl) {
  connection.send(frame('eval', { gremlin: script, language: 'gremlin-lang' }));
  const results = [];
  for (;;) {
    const { status, result } = JSON.parse(String(await connection.receive()).replace(NUMBER, '$1"$2"'));
    if (status.code === 407) connection.send(frame('authentication', { sasl }));
    else if (status.code > 206) return { text: 'error', message: `${status.code} ${status.message}` };
    else results.push(...(result.data?.['@value'] ?? []));
    if (status.code < 206) break;
  }
  return { text: textOf({ '@type': 'g:List', '@value': results }, /^g\.inject|\.order\(/.test(script)) };
}
