// The server's CPU for a point read in direct mode, beside one over HTTPS. Both have 32 reads in flight: HTTPS
// on 32 connections, direct mode on as many as each row says. Usage: node bench/direct.mjs [ROUNDS]
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { cpuSeconds, processTree } from './lib/process-figures.mjs';
import { idOf, itemText, keyHeader } from './lib/requests.mjs';
import { startOrrery } from './lib/servers.mjs';
import { SqlClient } from './lib/sql-client.mjs';
import { median } from './lib/statistics.mjs';
import { call, makeContainer, makeDatabase, requestBytes, signedHeaders } from './lib/wire.mjs';

const ROUNDS = Number(process.argv[2] ?? 9);
const ITEMS = 1_000;
const IN_FLIGHT = 32;
/** Reads in one turn. A count and not a time, so that a busy machine does not shrink the sample. */
const TURN_READS = 10_000;
const USER_AGENT = 'cosmos-netstandard-sdk/3.64.0|1|X64|Debian GNU Linux 12 bookworm |.NET 10.0.12|N|';

/** Strings, 32-bit numbers and flags by token id. */
function frame(resourceType, operation, tokens) {
  const parts = tokens.map(([id, value]) => {
    if (typeof value === 'boolean') return Buffer.from([id, 0, 0, Number(value)]);
    if (typeof value === 'number') return Buffer.from([id, 0, 2, value & 0xff, value >> 8, 0, 0]);
    return Buffer.from([id, 0, 8, value.length & 0xff, value.length >> 8, ...Buffer.from(value)]);
  });
  const head = Buffer.concat([
    Buffer.from([0, 0, 0, 0, resourceType, 0, operation, 0]),
    Buffer.alloc(16),
    ...parts,
  ]);
  head.writeUInt32LE(head.length);
  return head;
}

/** One read in both forms, with what the .NET client sends. */
function readOf(number, { link: container, rid, session }) {
  const link = `${container}/docs/${idOf(number)}`;
  const headers = { ...keyHeader(number), 'x-ms-session-token': session, 'user-agent': USER_AGENT };
  const request = { method: 'GET', target: `/${link}`, type: 'docs', link, headers };
  const signed = signedHeaders(request);
  const direct = frame(3, 3, [
    [0x01, signed.authorization],
    [0x02, false],
    [0x03, signed['x-ms-date']],
    [0x05, session],
    [0x13, `/containers/${Buffer.from(rid).toString('hex')}/partitions/0/replicas/1p/`],
    [0x15, 'bench'],
    [0x16, container.split('/')[3]],
    [0x17, idOf(number)],
    [0x28, '2020-07-15'],
    [0x2b, signed['x-ms-documentdb-partitionkey']],
    [0x35, rid],
    [0x49, 30_000],
    [0x4a, 0],
    [0x4d, number],
    [0x66, true],
    [0xa2, 1],
  ]);
  return { https: requestBytes(request), direct };
}

/** Each gives the size of the successful response that `bytes` begins with, or undefined if it is incomplete. */
const SIZE_OF = {
  https(bytes) {
    const end = bytes.indexOf('\r\n\r\n');
    if (end < 0) return undefined;
    const head = bytes.latin1Slice(0, end);
    if (!head.startsWith('HTTP/1.1 200')) throw new Error(String(bytes));
    return end + 4 + Number(/content-length: (\d+)/.exec(head)[1]);
  },
  direct(bytes) {
    if (bytes.length < 8 || bytes.length < bytes.readUInt32LE() + 4) return undefined;
    if (bytes.readUInt32LE(4) !== 200) throw new Error(String(bytes));
    return bytes.readUInt32LE() + 4 + bytes.readUInt32LE(bytes.readUInt32LE());
  },
};

/** Opens the connections of one row, and returns the function that runs a turn. */
async function openRow(server, reads, form, connections) {
  const ca = readFileSync(`${server.data}/tls/ca.pem`);
  let [sent, answered, onDone] = [0, 0, undefined];
  // Each request is a write of its own, as in the clients.
  const send = (socket) => sent < TURN_READS && socket.write(reads[sent++ % ITEMS][form]);
  const sockets = [];
  while (sockets.length < connections) {
    const socket = connect({ host: '127.0.0.1', port: server.regionPort(0), ca }).setNoDelay();
    if (form === 'direct') socket.write(frame(0, 0, [[2, USER_AGENT]]));
    await new Promise((resolve) => socket.once(form === 'direct' ? 'data' : 'secureConnect', resolve));
    let rest = Buffer.alloc(0);
    socket.on('data', (chunk) => {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      for (let size = SIZE_OF[form](rest); size <= rest.length; size = SIZE_OF[form](rest)) {
        rest = rest.subarray(size);
        if (++answered === TURN_READS) onDone();
        else send(socket);
      }
    });
    sockets.push(socket);
  }
  return () =>
    new Promise((resolve) => {
      [sent, answered, onDone] = [0, 0, resolve];
      for (let place = 0; place < IN_FLIGHT; place++) send(sockets[place % connections]);
    });
}

const server = await startOrrery();
try {
  const port = server.regionPort(0);
  await makeDatabase(port);
  const link = await makeContainer(port, 'points');
  const client = new SqlClient(port, link);
  for (let first = 0; first < ITEMS; first += 50) {
    const numbers = Array.from({ length: 50 }, (_, place) => first + place);
    await Promise.all(
      numbers.map((number) => client.send(client.writeRequest(number, itemText(number, 1), true))),
    );
  }
  const { _rid: rid } = await call(port, { method: 'GET', target: `/${link}`, type: 'colls', link });
  const reads = Array.from({ length: ITEMS }, (_, number) =>
    readOf(number, { link, rid, session: '0:1#1#1=1' }),
  );
  // The .NET client opens another connection at 30 requests in flight.
  const rows = [];
  for (const [form, connections] of [
    ['https', IN_FLIGHT],
    ['direct', 2],
    ['direct', IN_FLIGHT],
  ])
    rows.push({ form, connections, turn: await openRow(server, reads, form, connections), us: [] });
  const pids = processTree(server.pid);
  for (let round = -2; round < ROUNDS; round++) {
    for (const { turn, us } of rows) {
      const before = cpuSeconds(pids);
      await turn();
      if (round >= 0) us.push((1e6 * (cpuSeconds(pids) - before)) / TURN_READS);
    }
  }
  for (const { form, connections, us } of rows) {
    const ratio = median(us.map((own, round) => own / rows[0].us[round]));
    console.log(
      `${form}, ${connections} connections: ${median(us).toFixed(1)} µs, ${ratio.toFixed(2)} of HTTPS`,
    );
  }
} finally {
  await server.dispose();
}
