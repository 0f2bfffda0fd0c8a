import type { Values } from '../config/index.ts';
import { CLIENT_OPTIONS, environment, FAULT_OPTIONS, flagOf, readFlags } from '../config/index.ts';
import { carryOut, type Order } from './order.ts';
import { refuse, type Terminal } from './terminal.ts';

type FaultField = Exclude<keyof typeof FAULT_OPTIONS, 'all' | 'timeoutMs' | 'force'>;

/** The required and optional flags of each kind of fault. */
const KINDS: Readonly<
  Record<string, { readonly required: readonly FaultField[]; readonly optional?: readonly FaultField[] }>
> = {
  cut: { required: ['from', 'to'], optional: ['direction'] },
  isolate: { required: ['region'] },
  delay: { required: ['from', 'to', 'ms'], optional: ['jitterMs'] },
  duplicate: { required: ['from', 'to', 'probability'] },
  reorder: { required: ['from', 'to', 'probability'] },
  throttle: { required: ['from', 'to', 'entriesPerSecond'] },
  pause: { required: ['region'] },
  skew: { required: ['region', 'ms'] },
  drift: { required: ['region', 'ppm'] },
  request: {
    required: ['effect'],
    optional: ['count', 'probability', 'ms', 'api', 'region', 'container', 'operation', 'partitionKey'],
  },
};

const REGION_ACTIONS = ['kill', 'start', 'wipe', 'collect'];

/** Runs `orrery fault …` and returns the exit code. */
export async function fault(argv: readonly string[], terminal: Terminal): Promise<number> {
  const table = { ...FAULT_OPTIONS, ...CLIENT_OPTIONS };
  const { values, positionals, problems } = readFlags(table, argv, environment());
  const found = [...problems];
  const order = readOrder(positionals, values, found);
  if (order === undefined || found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  return carryOut(order, values, terminal);
}

function readOrder(
  words: readonly string[],
  values: Values<typeof FAULT_OPTIONS>,
  problems: string[],
): Order | undefined {
  const [action, subject, ...rest] = words;
  if (rest.length > 0) problems.push(`unexpected argument '${rest[0]}'; names with spaces need quotes`);
  if (values.force && action !== 'wipe') problems.push('only fault wipe takes --force');
  if (action === 'list') return { method: 'GET', path: '/faults', tell: describeList };
  if (action === 'add') return readAddition(subject, values, problems);
  if (action === 'remove') {
    if ((subject === undefined) !== values.all)
      problems.push('fault remove needs the id of one fault, or --all');
    const path = values.all ? '/faults' : `/faults/${encodeURIComponent(subject ?? '')}`;
    return {
      method: 'DELETE',
      path,
      tell: () => [values.all ? 'all faults removed' : `fault ${subject} removed`],
    };
  }
  if (action === 'quiesce') {
    const body = { timeoutMs: values.timeoutMs ?? 30_000 };
    return { method: 'POST', path: '/faults/quiesce', body, tell: () => ['all regions agree'] };
  }
  if (action !== undefined && REGION_ACTIONS.includes(action)) {
    const region = subject ?? values.region;
    if (region === undefined) problems.push(`fault ${action} needs a region`);
    return {
      method: 'POST',
      path: `/faults/${action}`,
      body: { region, ...(values.force && { force: true }) },
      tell: () => [`${action} ${region}: done`],
    };
  }
  const known = ['list', 'add', 'remove', ...REGION_ACTIONS, 'quiesce'].join(', ');
  problems.push(
    action === undefined
      ? `fault needs one of ${known}`
      : `unknown fault command '${action}'; one of ${known}`,
  );
  return undefined;
}

function readAddition(
  kind: string | undefined,
  values: Values<typeof FAULT_OPTIONS>,
  problems: string[],
): Order | undefined {
  const fields = kind === undefined || !Object.hasOwn(KINDS, kind) ? undefined : KINDS[kind];
  if (fields === undefined) {
    problems.push(`fault add needs one of ${Object.keys(KINDS).join(', ')}`);
    return undefined;
  }
  const body: Record<string, unknown> = { kind };
  for (const field of Object.keys(FAULT_OPTIONS) as (keyof typeof FAULT_OPTIONS)[]) {
    if (field === 'all' || field === 'timeoutMs' || field === 'force') continue;
    const value = values[field];
    const isRequired = fields.required.includes(field);
    if (value === undefined && isRequired) problems.push(`fault add ${kind} needs ${flagOf(field)}`);
    if (value === undefined) continue;
    if (!isRequired && !fields.optional?.includes(field)) {
      problems.push(`fault add ${kind} has no ${flagOf(field)}`);
    }
    body[field] = value;
  }
  const tell = (answer: unknown): string[] => [`fault ${(answer as { id?: unknown } | undefined)?.id} added`];
  return {
    method: 'POST',
    path: '/faults',
    body: kind === 'request' ? requestRule(body, problems) : body,
    tell,
  };
}

/** Moves the flags that select requests into `match`. */
function requestRule(flags: Record<string, unknown>, problems: string[]): object {
  const { api, region, container, operation, partitionKey: text, ...rule } = flags;
  let partitionKey = text;
  try {
    if (typeof text === 'string' && text.startsWith('[')) partitionKey = JSON.parse(text);
  } catch {
    problems.push('a --partition-key that starts with [ must be a JSON array');
  }
  return { ...rule, match: { api, region, container, operation, partitionKey } };
}

function describeList(answer: unknown): string[] {
  const faults = Array.isArray(answer)
    ? answer
    : ((answer as { faults?: unknown[] } | undefined)?.faults ?? []);
  return faults.length === 0 ? ['no faults'] : faults.map((one) => JSON.stringify(one));
}
