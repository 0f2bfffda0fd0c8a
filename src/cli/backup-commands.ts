import {
  BackupError,
  type BackupPlace,
  type BackupProgress,
  type BackupSummary,
  backUpToFolder,
  restoreFromFolder,
  signBackupRequest,
} from '../backup/index.ts';
import {
  BACKUP_OPTIONS,
  environment,
  isObjectUrl,
  managementUrl,
  RESTORE_OPTIONS,
  readFlags,
  readObjectLocation,
} from '../config/index.ts';
import { fetchManagement, ManagementError } from './management-client.ts';
import { megabytes } from './storage-status.ts';
import { messageOf, printable, refuse, type Terminal } from './terminal.ts';

const REQUEST_TIMEOUT_MS = 60_000;
/** A continuous backup that finds nothing new reports this often. */
const IDLE_REPORT_MS = 60_000;
/** A server of an earlier release answers a dated signature with this message; see `askServer`. */
const UNDATED_SERVER_REFUSAL = "A backup needs the account's key; pass it with --key.";
const TIME = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/;

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

const iso = (ms: number) => new Date(ms).toISOString();

/** Results go to standard output; progress and warnings to standard error. */
class Reporter {
  readonly #terminal: Terminal;
  readonly #asJson: boolean;
  #lastWarning = '';

  constructor(terminal: Terminal, asJson: boolean) {
    this.#terminal = terminal;
    this.#asJson = asJson;
  }

  result(fields: object, text: string): void {
    this.#terminal.out(this.#asJson ? JSON.stringify(fields) : text);
  }

  warn(message: string): void {
    if (message === this.#lastWarning) return;
    this.#lastWarning = message;
    this.#terminal.err(
      this.#asJson ? JSON.stringify({ event: 'warning', message }) : `orrery: ${printable(message)}`,
    );
  }

  readonly progress = (progress: BackupProgress): void => {
    const { phase, doneBytes, totalBytes } = progress;
    const total = totalBytes === undefined ? '' : ` of ${megabytes(totalBytes)}`;
    const text = `${phase}: ${megabytes(doneBytes)}${total}`;
    this.#terminal.err(this.#asJson ? JSON.stringify({ event: 'progress', ...progress }) : text);
  };

  /** Returns the exit code: 2 for wrong arguments, 1 when `work` fails. */
  async run(problems: readonly string[], work: () => Promise<void>): Promise<number> {
    const failures =
      problems.length > 0
        ? problems
        : await work().then(
            () => [],
            (error) => [messageOf(error)],
          );
    if (failures.length === 0) return 0;
    refuse(this.#terminal, this.#asJson, failures);
    return problems.length > 0 ? 2 : 1;
  }
}

const unexpected = (word: string) => `unexpected argument '${word}'`;

/** Adds what is wrong with an `s3://` URL or its variables to `problems`. */
function placeOf(flag: string, text: string, problems: string[]): BackupPlace {
  const place = isObjectUrl(text) ? readObjectLocation(flag, text, environment()) : text;
  if (!Array.isArray(place)) return place;
  problems.push(...place);
  return text;
}

/** Runs `orrery backup`. An interrupted continuous backup makes one last pass. */
export function backup(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(BACKUP_OPTIONS, argv, environment());
  const { to = '', key, keep } = values;
  const keepMs = keep === undefined ? undefined : parseDuration(keep);
  const reporter = new Reporter(terminal, values.json);
  let goesOn = values.continuous;
  const stop = () => {
    goesOn = false;
  };
  if (goesOn) process.once('SIGINT', stop).once('SIGTERM', stop);
  let reportedMs = 0;
  let reportedKeyId: string | undefined;
  const onPass = (
    { fromMs, untilMs, copiedBytes, prunedBytes, unreached }: BackupSummary,
    keyId?: string,
  ) => {
    if (unreached.length > 0) reporter.warn(`the backup may lack the last writes of ${unreached.join(', ')}`);
    const isIdle = copiedBytes === 0 && !prunedBytes && keyId === reportedKeyId;
    if (goesOn && isIdle && untilMs - reportedMs < IDLE_REPORT_MS) return;
    [reportedMs, reportedKeyId] = [untilMs, keyId];
    const needs = keyId === undefined ? '' : `, and needs the key ${keyId}`;
    const [from, until] = [iso(fromMs), iso(untilMs)];
    const pruned = prunedBytes ? `, pruned ${megabytes(prunedBytes)}` : '';
    reporter.result(
      { event: 'backup', from, until, copiedBytes, prunedBytes, unreached, keyId },
      `copied ${megabytes(copiedBytes)}${pruned}; the backup covers ${from} to ${until}${needs}`,
    );
  };
  const found = [
    ...problems,
    ...positionals.map(unexpected),
    ...(to === '' ? ['backup needs --to DIR'] : []),
    ...(Number.isNaN(keepMs) ? [`--keep must be a duration like 90s, 30m, 12h or 7d, not '${keep}'`] : []),
  ];
  const place = placeOf('--to', to, found);
  return reporter.run(found, () =>
    backUpToFolder({
      to: place,
      keyFile: values.encryptionKeyFile,
      keepMs,
      ask: (request, nowMs) => askServer(managementUrl(values), key, JSON.stringify(request), nowMs),
      goesOn: () => goesOn,
      onProgress: reporter.progress,
      onPass,
      onWarning: (message) => reporter.warn(message),
      onRetry: (error) => reporter.warn(`${messageOf(error)} Trying again.`),
    }),
  );
}

async function askServer(base: string, key: string, body: string, nowMs?: number): Promise<Buffer> {
  const headers = { authorization: signBackupRequest(key, body, nowMs) };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const { status, bytes } = await fetchManagement(base, '/backup', { method: 'POST', body, headers, signal });
  if (status === 200) return bytes;
  const message = `the server answered ${status}: ${/"message":"(.*)"/.exec(bytes.toString())?.[1] ?? ''}`;
  if (nowMs !== undefined && message.endsWith(UNDATED_SERVER_REFUSAL)) return askServer(base, key, body);
  throw [401, 403, 404].includes(status) ? new BackupError(message) : new ManagementError(message, status);
}

/** Runs `orrery restore`. */
export function restore(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(RESTORE_OPTIONS, argv, environment());
  const { from = '', data = '', at, disableTtl } = values;
  const found = [...problems, ...positionals.map(unexpected)];
  if (from === '' || data === '') found.push('restore needs --from DIR and --data NEW');
  const atMs = at === undefined ? undefined : parseTime(at);
  if (Number.isNaN(atMs))
    found.push(`--at must be a time with a zone, like 2027-01-05T10:00:00Z, not '${at}'`);
  const place = placeOf('--from', from, found);
  const reporter = new Reporter(terminal, values.json);
  return reporter.run(found, async () => {
    const allowedRegions = values.allowedRegions?.split(',');
    const plan = await restoreFromFolder({
      from: place,
      keyFile: values.encryptionKeyFile,
      data,
      atMs,
      allowedRegions,
      disableTtl,
      onProgress: reporter.progress,
    });
    for (const warning of plan.warnings) reporter.warn(warning);
    const containers = plan.containerCount;
    reporter.result(
      { event: 'restored', data, at: iso(plan.atMs), containers, warnings: plan.warnings },
      `restored ${containers} container(s) as of ${iso(plan.atMs)}; next: orrery start --data ${data}`,
    );
  });
}

/** Milliseconds; NaN unless the text is a positive number with a unit. */
function parseDuration(text: string): number {
  const [, count, unit = ''] = /^(\d{1,9}(?:\.\d+)?)([a-z])$/.exec(text) ?? [];
  return Math.ceil(Number(count) * Number(UNIT_MS[unit])) || Number.NaN;
}

/** NaN also for 30 February, which `Date.parse` would move into March. */
function parseTime(text: string): number {
  const day = TIME.exec(text)?.[1];
  const ms = Date.parse(text);
  return day !== undefined && !Number.isNaN(ms) && iso(Date.parse(day)).startsWith(day) ? ms : Number.NaN;
}
