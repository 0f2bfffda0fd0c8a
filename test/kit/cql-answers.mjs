// Sends CQL in protocol version 4 and turns each response into one line of text, so that the answers of two
// servers can be compared exactly. Plain JavaScript, because the comparison with Cassandra runs without a compiler.

const OPCODES = { error: 0, query: 7, prepare: 9 };
const NATIVE_TYPES =
  'custom ascii bigint blob boolean counter decimal double float int - timestamp uuid text varint timeuuid inet date time smallint tinyint'.split(
    ' ',
  );
/** A statement that starts with this is only prepared. Its answer lists the bind markers. */
const PREPARE = 'PREPARE ';
/** A statement that starts with this is read in pages of three rows. */
const PAGED = 'PAGED ';

function sized(data) {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(data)]);
  bytes.writeInt32BE(bytes.length - 4);
  return bytes;
}

const frameOf = (opcode, ...parts) =>
  Buffer.concat([Buffer.of(4, 0, 0, 1, opcode), sized(Buffer.concat(parts))]);

class Body {
  #data;
  #at = 9;

  constructor(response) {
    this.#data = response;
    if (response[1] & 0x08) this.list(this.short(), () => this.string());
    if (response[1] & 0x04) this.list(this.short(), () => [this.string(), this.bytes()]);
  }

  raw(length) {
    this.#at += length;
    return this.#data.subarray(this.#at - length, this.#at);
  }

  short = () => this.raw(2).readUInt16BE();
  int = () => this.raw(4).readInt32BE();
  string = () => this.raw(this.short()).toString();
  list = (length, read) => Array.from({ length }, read);

  bytes() {
    const length = this.int();
    return length < 0 ? null : this.raw(length);
  }

  type() {
    const id = this.short();
    if (id === 0) return this.string().replaceAll(/org\.apache\.cassandra\.db\.marshal\.| /g, '');
    if (id === 0x20 || id === 0x22) return `${id === 0x20 ? 'list' : 'set'}<${this.type()}>`;
    if (id === 0x21) return `map<${this.type()},${this.type()}>`;
    if (id === 0x31) return `tuple<${this.list(this.short(), () => this.type())}>`;
    if (id !== 0x30) return NATIVE_TYPES[id];
    const name = `${this.string()}.${this.string()}`;
    return `${name}<${this.list(this.short(), () => `${this.string()}:${this.type()}`)}>`;
  }

  columns(flags, count) {
    if (flags & 1) this.list(2, () => this.string());
    return this.list(count, () => {
      if ((flags & 1) === 0) this.list(2, () => this.string());
      return { name: this.string(), type: this.type() };
    });
  }
}

const columnsText = (columns) => columns.map(({ name, type }) => `${name} ${type}`).join(', ');

/** Each text stands for only one sequence of bytes. */
function cellText(bytes, type) {
  if (bytes === null) return 'null';
  if (type === 'text') return JSON.stringify(bytes.toString());
  if (type === 'int' && bytes.length === 4) return String(bytes.readInt32BE());
  if (type === 'boolean' && bytes.length === 1 && bytes[0] < 2) return String(bytes[0] === 1);
  if (['bigint', 'counter', 'timestamp'].includes(type) && bytes.length === 8)
    return String(bytes.readBigInt64BE());
  return `0x${bytes.toString('hex')}`;
}

function markersText(body) {
  body.raw(body.short());
  const [flags, count] = [body.int(), body.int()];
  body.list(body.int(), () => body.short());
  return `markers ${columnsText(body.columns(flags, count))}`;
}

/**
 * `request` sends a frame and resolves with the response. The `text` of the answer has an error's code, or the
 * names, types and cells of the rows. An error's `message` is apart, because servers word it differently.
 */
export async function answerOf(request, statement) {
  const isPaged = statement.startsWith(PAGED);
  const rows = [];
  for (let state; ;) {
    const paging = isPaged
      ? [Buffer.of(state ? 0x0c : 0x04, 0, 0, 0, 3), ...(state ? [sized(state)] : [])]
      : [Buffer.of(0)];
    const response = await request(
      statement.startsWith(PREPARE)
        ? frameOf(OPCODES.prepare, sized(statement.slice(PREPARE.length)))
        : frameOf(
            OPCODES.query,
            sized(statement.slice(isPaged ? PAGED.length : 0)),
            Buffer.of(0, 6),
            ...paging,
          ),
    );
    const body = new Body(response);
    const kind = body.int();
    if (response[4] === OPCODES.error)
      return { text: `error 0x${kind.toString(16)}`, message: body.string() };
    if (kind === 4) return { text: markersText(body) };
    if (kind !== 2) return { text: kind === 5 ? `${body.string()} ${body.string()}` : 'done' };
    const [flags, count] = [body.int(), body.int()];
    state = flags & 2 ? body.bytes() : undefined;
    const columns = body.columns(flags, count);
    rows.push(
      ...body.list(body.int(), () => columns.map(({ type }) => cellText(body.bytes(), type)).join(' ')),
    );
    if (state === undefined) return { text: [columnsText(columns), ...rows].join(' | ') };
  }
}

/** The statements of a recording, each with the `text` of its answer. Lines of `--` are comments. */
export function parseRecording(text) {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('--'));
  return lines.flatMap((statement, index) =>
    statement.startsWith('> ') ? [] : [{ statement, text: lines[index + 1]?.slice(2) }],
  );
}
