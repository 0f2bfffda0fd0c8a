import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { GREETING, responsesIn, STEPS, withTokens } from '../../../../test/kit/direct-client.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { routeOf } from '../http/route.ts';
import { directMode } from './direct-connection.ts';
import { HONOURED_TOKENS } from './requests.ts';
import { HARMLESS_TOKENS, REFUSED_TOKENS } from './unused-tokens.ts';

const [CREATE, READ] = STEPS.items;
const FRAMES = Object.values(STEPS).flat();
const OK = { status: 200, headers: [], body: '{}' };
const length = (bytes) => Buffer.from(Uint32Array.of(bytes).buffer);

/** A connection whose socket and clock the test drives. */
function open(handler = () => OK, first = GREETING) {
  const state = { requests: [], output: [], timers: [], isClosed: false, isPaused: false, hasRoom: true };
  const tasks = [];
  const clock = {
    uuid: () => '00000000-0000-0000-0000-000000000000',
    soon: (task) => tasks.push(task),
    after: (_ms, task) => {
      state.timers.push(task);
      return () => undefined;
    },
  };
  const connection = {
    host: 'localhost',
    port: 1,
    write: (data, onSent) => Object.assign(state, { onSent }).output.push(data) && state.hasRoom,
    drained: () => new Promise((resolve) => Object.assign(state, { drain: resolve })),
    pause: () => Object.assign(state, { isPaused: true }),
    resume: () => Object.assign(state, { isPaused: false }),
    close: () => Object.assign(state, { isClosed: true }),
  };
  const served = directMode(clock).accept(connection, {
    handler: (request) => state.requests.push(request) && handler(request),
    bodyBytesMax: 1_000,
    peer: '127.0.0.1',
  });
  const send = (...chunks) => {
    for (const chunk of chunks) served.onData(chunk, false);
    while (tasks.length > 0) tasks.shift()();
  };
  const settle = () => new Promise(setImmediate).then(() => send());
  const responses = () => responsesIn(Buffer.concat(state.output));
  send(first);
  return Object.assign(state, { served, send, settle, responses });
}

test('direct mode is told from HTTP by at most eight bytes', () => {
  const { recognize } = directMode({ uuid: () => '' });
  expect([1, 7, 8].map((count) => recognize(GREETING.subarray(0, count)))).toEqual([
    undefined,
    undefined,
    true,
  ]);
  expect(recognize(Buffer.from('GET'))).toBe(false);
});

test('requests are the same wherever the stream is cut', async () => {
  const stream = Buffer.concat(FRAMES);
  const whole = open();
  whole.send(stream);
  expect(whole.requests).toHaveLength(FRAMES.length);
  const property = fc.property(fc.integer({ min: 1, max: 900 }), (size) => {
    const line = open();
    for (let at = 0; at < stream.length; at += size) line.send(stream.subarray(at, at + size));
    expect(line.requests).toEqual(whole.requests);
  });
  await fc.assert(property, { numRuns: runs(100) });
});

test('damaged frames are answered or close the connection, and never throw', async () => {
  const edit = fc.tuple(fc.nat(), fc.nat(3), fc.uint8Array({ maxLength: 3 }), fc.boolean());
  const seen = { closed: 0, answered: 0 };
  const edits = fc.array(edit, { minLength: 1, maxLength: 4 });
  const property = fc.property(fc.constantFrom(GREETING, ...FRAMES), edits, (frame, changes) => {
    let bytes = frame;
    for (const [place, count, added, overwrites] of changes) {
      const at = place % bytes.length;
      const end = at + (overwrites ? added.length : count);
      bytes = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(end)]);
    }
    const line = open(undefined, frame === GREETING ? bytes : GREETING);
    line.send(frame === GREETING ? READ : bytes, READ);
    const responses = line.responses();
    expect(responses.filter(({ status }) => status === 200)).toHaveLength(line.requests.length);
    if (line.isClosed) seen.closed++;
    else if (responses.length === 2) seen.answered++;
  });
  await fc.assert(property, { numRuns: runs(20_000) });
  expect(Math.min(seen.closed, seen.answered)).toBeGreaterThan(100);
});

test.each([
  ['a head shorter than its prefix', length(23)],
  ['a head above 128 KiB', length(131_073)],
  ['no request id', withTokens(READ, { 77: undefined })],
  ['a number where a string belongs', withTokens(READ, { 23: 5 })],
  ['a body far above the limit', Buffer.concat([withTokens(READ, { 2: true }), length(8_001)])],
])('%s closes the connection after the earlier responses', (_name, bytes) => {
  const line = open();
  line.send(READ, bytes, READ);
  expect([line.isClosed, line.responses().length]).toEqual([true, 1]);
});

test('a body above the limit is skipped and gets 413', () => {
  const line = open();
  line.send(withTokens(READ, { 2: true }), length(1_001), Buffer.alloc(600));
  line.send(Buffer.alloc(401), READ);
  expect(line.responses().map(({ status }) => status)).toEqual([413, 200]);
});

test('a client that stops within a frame loses its connection, and an idle one does not', () => {
  const [stalled, idle] = [open(), open()];
  for (const line of [stalled, idle]) line.send(READ.subarray(0, 30));
  idle.send(READ.subarray(30));
  for (const line of [stalled, idle]) for (const timer of line.timers) timer();
  expect([stalled.isClosed, idle.isClosed]).toEqual([true, false]);
});

test('input pauses at 128 requests in flight, which are answered in any order', async () => {
  const waiting = [];
  const line = open(() => new Promise((resolve) => waiting.push(resolve)));
  line.send(...Array.from({ length: 129 }, (_, id) => withTokens(READ, { 77: id })));
  expect([waiting.length, line.isPaused]).toEqual([128, true]);
  for (const id of [7, 2]) waiting[id](OK);
  await line.settle();
  expect(line.responses().map(({ requestId }) => requestId)).toEqual([7, 2]);
  expect([waiting.length, line.isPaused]).toEqual([129, false]);
});

test('a client that does not read its responses is not served further', async () => {
  const line = open(() => ({ ...OK, body: Buffer.alloc(100_000, 1) }));
  line.hasRoom = false;
  line.send(READ, READ, READ);
  expect([line.requests.length, line.isPaused]).toEqual([1, true]);
  line.hasRoom = true;
  line.drain();
  await line.settle();
  expect(line.responses().map(({ body }) => body.length)).toEqual([100_000, 100_000, 100_000]);
});

test('a shutdown answers the requests in flight, and sends later ones away undone', async () => {
  let finish: (response) => void;
  const line = open(() => new Promise((resolve) => (finish = resolve)));
  line.send(CREATE);
  const ended = line.served.linger();
  line.send(CREATE);
  finish(OK);
  await line.settle();
  await ended;
  expect(line.responses().map(({ status }) => status)).toEqual([410, 200]);
  expect([line.requests.length, line.isClosed]).toEqual([1, true]);
});

test('each token is honoured, harmless or refused by name', () => {
  const ids = [
    ...Object.keys(HONOURED_TOKENS).map(Number),
    ...HARMLESS_TOKENS.keys(),
    ...REFUSED_TOKENS.keys(),
  ];
  const unassigned = [
    0x2d, 0x2e, 0x2f, 0x30, 0x32, 0x37, 0x38, 0x39, 0x55, 0x6a, 0x6b, 0x6c, 0x6d, 0x6e, 0x6f, 0xa7,
  ];
  expect([...ids, ...unassigned].sort((a, b) => a - b)).toEqual(Array.from({ length: 0x107 }, (_, id) => id));
  const line = open();
  line.send(READ, ...[...HARMLESS_TOKENS.keys(), 0x999].map((id) => withTokens(READ, { [id]: true })));
  expect(new Set(line.requests.map((request) => JSON.stringify(request))).size).toBe(1);
  line.send(withTokens(READ, { 204: '00-a-b-01' }));
  expect(line.requests.at(-1).headers.traceparent).toBe('00-a-b-01');
  for (const [id, name] of REFUSED_TOKENS) {
    const other = open();
    other.send(withTokens(READ, { [id]: true }), withTokens(READ, { [id]: false }));
    const [on, off] = other.responses();
    expect([on.status, String(on.body), off.status]).toEqual([
      400,
      expect.stringContaining(`'${name}'`),
      200,
    ]);
  }
});

test('an unknown operation gets 400', () => {
  const line = open();
  line.send(Buffer.from(READ).fill(0x0e, 6, 7));
  expect(line.responses()).toMatchObject([{ status: 400 }]);
});

test('a request without names addresses by rid', () => {
  const rids = ['N3mxAA==', 'N3mxAJ43ebE=', 'N3mxAJ43ebH--wAAAAAAAA=='];
  const rid = Buffer.from(rids[2].replaceAll('-', '/'), 'base64');
  const line = open();
  line.send(withTokens(READ, { 0: rid, 21: undefined, 22: undefined, 23: undefined }));
  const { database, container, id } = routeOf(line.requests[0].target);
  expect([database, container, id]).toEqual(rids);
});

test('a failure that reached no partition repeats the session token with its range, except 404/1002', () => {
  const answers = [
    { status: 429, headers: ['x-ms-retry-after-ms', '12'] },
    { status: 404, headers: ['x-ms-substatus', '1002'] },
  ];
  const line = open(() => answers.shift());
  line.send(...answers.map(() => withTokens(READ, { 5: '3:1#5#1=5' })));
  const [throttled, lagging] = line.responses();
  expect(throttled).toMatchObject({ retryAfterMs: 12, session: '3:1#5#1=5', range: '3', lsn: 1 });
  expect(lagging.session).toBeUndefined();
});

test("a write's session token takes no numbers from its request's", () => {
  const line = open(() => ({ ...OK, headers: ['x-ms-session-token', '0:200000001#2#1=2'] }));
  line.send(...['0:100000001#9#1=9', '0:200000001#9#1=9'].map((token) => withTokens(CREATE, { 5: token })));
  expect(line.responses().map(({ session }) => session)).toEqual(['0:200000001#2#1=2', '0:200000001#2#1=2']);
});

test('a header that no token can hold fails its request only', () => {
  const answers = [{ ...OK, headers: ['x-ms-continuation', 'x'.repeat(65_536)] }, OK];
  const line = open(() => answers.shift());
  line.send(READ, READ);
  expect(line.responses().map(({ status }) => status)).toEqual([413, 200]);
});

function openAsJava(handler) {
  const line = open(handler, withTokens(GREETING, { 2: 'azsdk-java-cosmos/4.81.0 Linux JRE/17' }));
  const finishWrites = () => {
    for (let count = 0; count < line.output.length; count++) line.onSent();
  };
  return Object.assign(line, { finishWrites });
}

test('the Java client gets one response in a write, and the next only when that has left', () => {
  const line = openAsJava(undefined);
  line.send(READ, READ, READ, length(23));
  expect([line.output.length, line.isClosed]).toEqual([1, false]);
  line.finishWrites();
  const [greeting, ...writes] = line.output;
  expect(writes.map((write) => responsesIn(Buffer.concat([greeting, write])).length)).toEqual([1, 1, 1]);
  expect(line.isClosed).toBe(true);
});

test('a Java client that does not read its responses is not served further', async () => {
  const line = openAsJava(() => ({ ...OK, body: Buffer.alloc(100_000, 1) }));
  line.send(READ, READ);
  expect([line.requests.length, line.isPaused]).toEqual([1, true]);
  line.finishWrites();
  await line.settle();
  expect(line.requests).toHaveLength(2);
});

test.each([
  ['a folded token', '3:1#34#1=34', '3:3001#40#1=0#20001=40', '3001#40#1=34#20001=40', 40],
  ['a range that was split again', '4:3001#90#1=0#20001=40', '4:4001#40#20001=40', '4001#40#20001=40', 90],
])(
  'after %s, no number of a response lies below that of its request',
  (_name, asked, given, java, global) => {
    const handler = () => ({ ...OK, headers: ['x-ms-session-token', given] });
    const [ofJava, ofDotnet] = [openAsJava(handler), open(handler)];
    for (const line of [ofJava, ofDotnet]) line.send(withTokens(READ, { 5: asked }));
    ofJava.finishWrites();
    expect(ofJava.responses()[0].session).toBe(java);
    expect(ofDotnet.responses()[0].session).toBe(`${asked[0]}:${java.replace('#40#', `#${global}#`)}`);
  },
);

test('a repeated session token has no range id for the Java client', () => {
  const line = openAsJava(() => ({ status: 429, headers: [] }));
  line.send(withTokens(READ, { 5: '3:1#5#1=5' }));
  line.finishWrites();
  expect(line.responses()[0]).toMatchObject({ session: '1#5#1=5', range: '3' });
});
