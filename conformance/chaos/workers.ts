import type { Container, CosmosClient, ItemResponse, OperationInput, RequestOptions } from '@azure/cosmos';
import { connect, type Sdk } from '../harness/sdks.ts';
import type { History } from './history.ts';
import type { Swap } from './swaps.ts';

/** What is special about applications of accounts at a level, and what they rely on. */
export interface Habits {
  /** Whether sessions go from region to region, and take their session tokens along. */
  readonly hops: boolean;
  /** Whether only the first region takes writes. */
  readonly writesInFirst: boolean;
  /** Whether each worker replaces a register of its own only; the others are read all the same. */
  readonly ownRegisters: boolean;
}

export interface WorkerOptions {
  readonly sdk: Sdk;
  /** Where the regions are reached: stays the same while they come and go. */
  readonly endpoints: readonly string[];
  readonly regions: readonly string[];
  /** Place of the worker's region. */
  readonly home: number;
  /** Place of the worker among all. */
  readonly number: number;
  readonly database: string;
  readonly container: string;
  readonly habits: Habits;
  readonly history: History;
  readonly isOver: () => boolean;
}

export const REGISTERS = 6;
const PARTITION_KEYS = 4;
const PAUSE_MS_MAX = 40;
/** Operations of one session: new clients then start a new one. */
const SESSION_LENGTH = 60;
const HOP_PROBABILITY = 0.15;
const SURVEY_ROWS_MAX = 100_000;

/** One thread of an application: unmodified clients, one for each region, and one request at a time. */
export async function work(options: WorkerOptions): Promise<void> {
  const { sdk, endpoints, regions, home, number, history, isOver } = options;
  for (let session = 1; !isOver(); session++) {
    const name = `${regions[home]}#${number}/${session}`;
    const clients = endpoints.map((endpoint) => connect(sdk, { endpoint, isPinned: true }));
    const step = new Step(name, clients, options);
    for (let place = 1; place <= SESSION_LENGTH && !isOver(); place++) {
      step.next();
      const acts = isCareful(options.habits) ? CAREFUL_ACTS : ACTS;
      await (acts[Math.floor(Math.random() * acts.length)] ?? read)(step);
      await new Promise((resolve) => setTimeout(resolve, Math.random() * PAUSE_MS_MAX));
    }
    for (const client of clients) client.dispose();
  }
  history.count('workers that ended');
}

/** Those that are only ever swapped: whoever writes must have read, so they are there from the start. */
export function initialRegisters(habits: Habits, regions: number): { id: string; pk: string }[] {
  const [first, length] = isCareful(habits) ? [0, REGISTERS] : [REGISTERS, regions];
  return Array.from({ length }, (_, number) => registerAt(first + number));
}

function isCareful({ ownRegisters, writesInFirst }: Habits): boolean {
  return ownRegisters || writesInFirst;
}

function registerAt(number: number): { id: string; pk: string } {
  return { id: `register-${number}`, pk: `p${number % PARTITION_KEYS}` };
}

/** A session in the middle of its work. */
class Step {
  readonly session: string;
  readonly history: History;
  /** Unlike what anybody else writes, and above what was written before. */
  count = 0;
  /** What the session has added and not changed since. */
  readonly unchanged: { id: string; pk: string }[] = [];
  readonly #clients: readonly CosmosClient[];
  readonly #options: WorkerOptions;
  #place: number;

  constructor(session: string, clients: readonly CosmosClient[], options: WorkerOptions) {
    this.session = session;
    this.history = options.history;
    this.#clients = clients;
    this.#options = options;
    this.#place = options.home;
  }

  next(): void {
    this.count = this.history.nextCount();
    const { habits, endpoints } = this.#options;
    if (habits.hops && Math.random() < HOP_PROBABILITY)
      this.#place = Math.floor(Math.random() * endpoints.length);
  }

  /** Where the session reads. */
  get reading(): Place {
    return this.#at(this.#place);
  }

  get writing(): Place {
    return this.#at(this.#options.habits.writesInFirst ? 0 : this.#place);
  }

  /** Nobody deletes registers, so who finds one missing has learnt that nobody has written it. */
  get register(): { id: string; pk: string } {
    return registerAt(Math.floor(Math.random() * REGISTERS));
  }

  get writableRegister(): { id: string; pk: string } {
    return this.#options.habits.ownRegisters ? registerAt(this.#options.number) : this.register;
  }

  /** Written by whoever is in the session's present region, and in no other. */
  get regionalRegister(): { id: string; pk: string } {
    return registerAt(REGISTERS + this.#place);
  }

  /** The session token of all that the session has seen. */
  get token(): RequestOptions {
    if (!this.#options.habits.hops) return {};
    const sessionToken = this.history.tokenOf(this.session);
    return sessionToken === undefined ? {} : { sessionToken };
  }

  #at(place: number): Place {
    const client = this.#clients[place];
    const region = this.#options.regions[place];
    if (client === undefined || region === undefined) throw new RangeError(`there is no region ${place}`);
    const { database, container } = this.#options;
    return { region, container: client.database(database).container(container) };
  }
}

/** A region, as its own client shows it. */
interface Place {
  readonly region: string;
  readonly container: Container;
}

type Answer = Pick<ItemResponse<{ id: string }>, 'headers' | 'statusCode' | 'substatus'> & {
  readonly resource?: object | undefined;
};

/** The client throws for everything but a read that ends with this status. */
const NOT_FOUND = 404;
const SESSION_NOT_AVAILABLE = 1002;
const CONFLICT = 409;
const PRECONDITION_FAILED = 412;
/** Of an operation whose transaction ended because of another one. */
const NOT_TRIED = 424;

interface Attempt {
  /** True when it happened, false when it was refused for certain, undefined when nobody knows. */
  readonly isDone: boolean | undefined;
  readonly startMs: number;
  /** Infinite when nobody knows. */
  readonly endMs: number;
  readonly answer?: Answer;
  /** Of an error. */
  readonly code?: unknown;
}

async function attempt(
  what: string,
  { session, history }: Step,
  key: string,
  call: () => Promise<Answer>,
): Promise<Attempt> {
  const isRead = what === 'read' || what === 'survey';
  const startMs = performance.now();
  const ended = (isDone: boolean | undefined, answer?: Answer): Attempt => ({
    isDone,
    startMs,
    endMs: isDone === undefined ? Number.POSITIVE_INFINITY : performance.now(),
    ...(answer === undefined ? {} : { answer }),
  });
  try {
    const answer = await call();
    if (answer.statusCode === NOT_FOUND && answer.substatus === SESSION_NOT_AVAILABLE) {
      history.count(`${what} refused for its token`);
      return ended(false);
    }
    history.count(`${what} done`);
    const token = (answer.headers as Record<string, unknown>)['x-ms-session-token'];
    history.noteAnswer(session, { kind: isRead ? 'read' : 'write', key }, token as string | undefined);
    return ended(true, answer);
  } catch (error) {
    const code = codeOf(error);
    const isRefused = typeof code === 'number' && code >= 400 && code < 500 && code !== 408;
    // A client that refuses by itself has sent nothing: that would be a mistake in this file.
    if (code === undefined) throw error;
    // A read that failed has changed nothing, so nobody has to wonder.
    const isKnown = isRefused || isRead;
    history.count(`${what} ${isKnown ? '' : 'unknown: '}${code}`);
    // The client may have repeated what had been done the first time.
    const isAfterAll = code === CONFLICT || code === PRECONDITION_FAILED;
    return { ...ended(isRefused && !isAfterAll ? false : undefined), code };
  }
}

/** Clients wrap what goes wrong with a batch in an error of their own, older ones without its code. */
function codeOf(error: unknown): unknown {
  const { code, cause, message } = error as { code?: unknown; cause?: { code?: unknown }; message?: string };
  return code ?? cause?.code ?? (message?.startsWith('Batch request error') ? 'wrapped' : undefined);
}

/**
 * A write to a register, in one transaction with a new element: whether the element is there in the end tells
 * whether the write happened, also when its answer was lost.
 */
async function writeRegister(
  what: string,
  step: Step,
  { id, pk }: { id: string; pk: string },
  how: { operationType: 'Upsert' } | { operationType: 'Replace'; id: string; ifMatch: string },
): Promise<Attempt> {
  const { history, session, count } = step;
  const { region, container } = step.writing;
  const element = elementOf(count);
  const operations = [
    { ...how, resourceBody: { id, pk, value: `${count}` } },
    { operationType: 'Create', resourceBody: { id: element, pk } },
  ] as OperationInput[];
  const tried = await attempt(what, step, id, async () => {
    const { code, result, headers } = await container.items.batch(operations, pk, step.token);
    const refused = result?.find(({ statusCode }) => statusCode >= 400 && statusCode !== NOT_TRIED);
    if (refused !== undefined) throw Object.assign(new Error('refused'), { code: refused.statusCode });
    return { headers: headers ?? {}, statusCode: code ?? 0, substatus: 0 };
  });
  const { isDone, startMs, endMs } = tried;
  history.additions.push({ element, isAcknowledged: isDone });
  if (isDone === true) history.acknowledged.push({ element, pk, session, atMs: endMs });
  if (isDone === false) return tried;
  const value = `${count}`;
  history.causal.push({ session, kind: 'write', key: id, value, isAcknowledged: isDone === true });
  const seen = { key: id, kind: 'write', region, value: count, isVoid: false } as const;
  history.registers.push({ ...seen, startMs, endMs });
  return tried;
}

function write(step: Step): Promise<Attempt> {
  return writeRegister('write', step, step.writableRegister, { operationType: 'Upsert' });
}

async function read(
  step: Step,
  { id, pk } = step.register,
  from = step.reading,
): Promise<Answer | undefined> {
  const { isDone, startMs, endMs, answer } = await attempt('read', step, id, () =>
    from.container.item(id, pk).read(step.token),
  );
  if (isDone !== true) return undefined;
  noteRegister(step, { id, ...answer?.resource }, { region: from.region, startMs, endMs });
  return answer;
}

interface Row {
  readonly id: string;
  readonly value?: string;
}

function noteRegister(
  { session, history }: Step,
  { id: key, value }: Row,
  when: { readonly region: string; readonly startMs: number; readonly endMs: number },
): void {
  history.causal.push({ session, kind: 'read', key, value, isAcknowledged: true });
  const number = value === undefined ? undefined : Number(value);
  history.registers.push({ key, kind: 'read', value: number, isVoid: false, ...when });
}

/** Asks for all that has the partition key of a register: a read of that one, and of a set, at one moment. */
async function survey(step: Step): Promise<void> {
  const { id, pk } = step.register;
  const { region, container } = step.reading;
  const options = { ...step.token, partitionKey: pk, maxItemCount: SURVEY_ROWS_MAX };
  const pages = container.items.query<Row>('SELECT c.id, c["value"] FROM c', options);
  let rows: readonly Row[] = [];
  const { isDone, startMs, endMs } = await attempt('survey', step, id, async () => {
    const page = await pages.fetchNext();
    rows = page.resources;
    // The client has the headers of a page, and no public name for them.
    return { headers: Reflect.get(page, 'headers'), statusCode: 200, substatus: 0 };
  });
  // Another page would be of another moment.
  if (isDone !== true || pages.hasMoreResults()) return;
  noteRegister(step, rows.find((row) => row.id === id) ?? { id }, { region, startMs, endMs });
  const isElement = (row: Row) => row.id.startsWith('element-');
  const elements = rows.filter(isElement).map((row) => row.id);
  const registers = new Map(rows.filter((row) => !isElement(row)).map((row) => [row.id, row.value ?? '']));
  step.history.surveys.push({ pk, session: step.session, startMs, endMs, elements, registers });
}

/** Reads a register and replaces it if nobody else has meanwhile: what comes late does nothing. */
async function swap(step: Step, register = step.writableRegister): Promise<Swap | undefined> {
  const found = (await read(step, register, step.writing))?.resource;
  if (found === undefined) return undefined;
  const { value: expected = '', _etag } = found as { value?: string; _etag: string };
  const how = { operationType: 'Replace', id: register.id, ifMatch: _etag } as const;
  const { isDone, startMs, code } = await writeRegister('swap', step, register, how);
  const failure = code === PRECONDITION_FAILED ? 'mismatch' : 'other';
  const outcome = { answer: isDone === true ? 'done' : failure, hasHappened: isDone === true } as const;
  return {
    key: register.id,
    region: step.writing.region,
    value: `${step.count}`,
    expected,
    startMs,
    endMs: performance.now(),
    ...outcome,
  };
}

/** A region looks at If-Match alone: it is a compare-and-set where no other region writes to the register. */
async function compareAndSet(step: Step, register = step.writableRegister): Promise<void> {
  const swapped = await swap(step, register);
  if (swapped !== undefined) step.history.swaps.push(swapped);
}

function compareAndSetInRegion(step: Step): Promise<void> {
  return compareAndSet(step, step.regionalRegister);
}

/** Adds an element to a set that only grows. */
async function add(step: Step): Promise<void> {
  const element = { id: elementOf(step.count), pk: `p${Math.floor(Math.random() * PARTITION_KEYS)}` };
  const { items } = step.writing.container;
  const { isDone, endMs } = await attempt('add', step, element.id, () =>
    Math.random() < 0.5 ? items.create(element, step.token) : items.upsert(element, step.token),
  );
  step.history.additions.push({ element: element.id, isAcknowledged: isDone });
  if (isDone !== true) return;
  step.history.acknowledged.push({ element: element.id, pk: element.pk, session: step.session, atMs: endMs });
  step.unchanged.push(element);
}

/** Replaces an element that the session has added, once: so the end tells whether that happened. */
async function change(step: Step): Promise<void> {
  const element = step.unchanged.shift();
  if (element === undefined) return add(step);
  const { id, pk } = element;
  const value = `${step.count}`;
  const { isDone } = await attempt('change', step, id, () =>
    step.writing.container.item(id, pk).replace({ ...element, value }, step.token),
  );
  step.history.changes.push({ element: id, value, isAcknowledged: isDone });
}

function elementOf(count: number): string {
  return `element-${count}`;
}

type Act = (step: Step) => Promise<unknown>;

const ACTS: readonly Act[] = [
  write,
  write,
  read,
  read,
  read,
  survey,
  swap,
  compareAndSetInRegion,
  add,
  change,
];
/** Where the order of writes is judged: a client that repeats an upsert would write twice. */
const CAREFUL_ACTS: readonly Act[] = [
  compareAndSet,
  compareAndSet,
  compareAndSet,
  read,
  read,
  read,
  survey,
  add,
  change,
];
