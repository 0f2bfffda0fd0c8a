// Compares the types of a scenario's numbers, which the driver's usual readers hide.
import assert from 'node:assert';
import gremlin from 'gremlin';
import { connect, submit } from '../../harness/gremlin.mjs';

const SUFFIXES = {
  'gx:Byte': 'b',
  'gx:Int16': 's',
  'g:Int32': 'i',
  'g:Int64': 'l',
  'g:Float': 'f',
  'g:Double': 'd',
  'gx:BigDecimal': 'm',
  'gx:BigInteger': 'n',
};

const notationOf = (number, suffix) => `d[${Number(Number(number).toPrecision(12))}].${suffix}`;

/** Runs the script again. Each number of `expected`, such as `d[29].i`, must be among its results. */
export async function checkNumberTypes(url, graph, { script, bindings }, expected) {
  const found = new Set();
  const noting = ([type, suffix]) => [
    type,
    { deserialize: (json) => found.add(notationOf(json['@value'], suffix)) && json['@value'] },
  ];
  const serializers = Object.fromEntries(Object.entries(SUFFIXES).map(noting));
  const reader = new gremlin.structure.io.GraphSON3Reader({ serializers });
  // A client that names itself as JavaScript gets plain numbers.
  const client = connect(url, graph, {
    mimeType: 'application/vnd.gremlin-v3.0+json',
    reader,
    enableUserAgentOnConnect: false,
  });
  await submit(client, script, bindings).finally(() => client.close());
  const missing = expected.filter((one) => !found.has(notationOf(one.slice(2, -3), one.at(-1))));
  assert(missing.length === 0, `got ${[...found].slice(0, 8).join(' ')}, not ${missing.join(' ')}`);
}
