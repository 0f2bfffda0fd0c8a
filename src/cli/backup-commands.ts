import {
  BackupError,
  type BackupPlace,
  type BackupProgress,
  type BackupSummary,
  backUpToFolder,
  listBackedUpDrops,
  parseRestoreTime,
  restoreFromFolder,
  restoreIntoServer,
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
  type Values,
} from '../config/index.ts';
import { fetchManagement, ManagementError } from './management-client.ts';
import { onStopSignal } from './stop-signals.ts';
import { megabytes } from './storage-status.ts';
import { demandComplete, messageOf, printable, refuse, type Terminal } from './terminal.ts';

const REQUEST_TIMEOUT_MS = 60_000;
/** A continuous backup that finds nothing new reports this often. */
const IDLE_REPORT_MS = 60_000;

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
  if (goesOn) onStopSignal(stop);
  let reportedMs = 0;
  let reportedKeyId: string | undefined;
  let gaps: string[] = [];
  const onPass = (summary: BackupSummary, keyId?: string) => {
    const { fromMs, untilMs, copiedBytes, prunedBytes, unreached } = summary;
    gaps = gapsOf(summary, managementUrl(values));
    if (gaps.length > 0) reporter.warn(gaps.join('; '));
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
  return reporter.run(found, async () => {
    await backUpToFolder({
      to: place,
      keyFile: values.encryptionKeyFile,
      keepMs,
      ask: (request, nowMs) => askServer(managementUrl(values), key, JSON.stringify(request), nowMs),
      goesOn: () => goesOn,
      onProgress: reporter.progress,
      onPass,
      onWarning: (message) => reporter.warn(message),
      onRetry: (error) => reporter.warn(`${messageOf(error)} Trying again.`),
    });
    demandComplete('backup', gaps.length > 0, values);
  });
}

/** A management URL that names an account asks for only that one. */
function gapsOf({ unreached, accountIds = [] }: BackupSummary, url: string): string[] {
  const gaps = unreached.length > 0 ? [`the backup may lack the last writes of ${unreached.join(', ')}`] : [];
  if (accountIds.length <= 1 || /\/databaseAccounts\//i.test(url)) return gaps;
  const urls = accountIds.map((id) => `${url}${id}/management`).join(', ');
  return [...gaps, `the backup has only the default account; back up each with its --management: ${urls}`];
}

async function askServer(base: string, key: string, body: string, nowMs: number): Promise<Buffer> {
  const headers = { authorization: signBackupRequest(key, body, nowMs) };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const { status, bytes } = await fetchManagement(base, '/backup', { method: 'POST', body, headers, signal });
  if (status === 200) return bytes;
  const message = `the server answered ${status}: ${messageIn(bytes)}`;
  throw [401, 403, 404].includes(status) ? new BackupError(message) : new ManagementError(message, status);
}

function messageIn(body: Buffer): string {
  try {
    return String(JSON.parse(body.toString()).message ?? '');
  } catch {
    return '';
  }
}

type RestoreValues = Values<typeof RESTORE_OPTIONS>;

/** Runs `orrery restore`: into the running account if it is given a name, and else into a new directory. */
export function restore(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(RESTORE_OPTIONS, argv, environment());
  const { from = '', data = '', at, list } = values;
  const [name, ...rest] = positionals;
  const found = [...problems, ...rest.map(unexpected), ...misusesOf(values, name)];
  const atMs = at === undefined ? undefined : parseRestoreTime(at);
  if (Number.isNaN(atMs))
    found.push(`--at must be a time with a zone, like 2027-01-05T10:00:00Z, not '${at}'`);
  const source = { from: placeOf('--from', from, found), keyFile: values.encryptionKeyFile };
  const reporter = new Reporter(terminal, values.json);
  return reporter.run(found, async () => {
    if (list) return printDrops(reporter, await listBackedUpDrops(source));
    const common = { ...source, onProgress: reporter.progress };
    const { disableTtl, as, key } = values;
    if (name === undefined) {
      const allowedRegions = values.allowedRegions?.split(',');
      const plan = await restoreFromFolder({ ...common, data, atMs, allowedRegions, disableTtl });
      const { containerCount: containers, warnings } = plan;
      for (const warning of warnings) reporter.warn(warning);
      reporter.result(
        { event: 'restored', data, at: iso(plan.atMs), containers, warnings },
        `restored ${containers} container(s) as of ${iso(plan.atMs)}; ` +
          `next: orrery start --data ${data}, with the account's --key if it had one`,
      );
      return demandComplete('restore', plan.isPartial, values);
    }
    const [database = '', container] = name.split('/');
    const { atMs: momentMs, ...result } = await restoreIntoServer({
      ...common,
      order: { database, container, atMs, as, disableTtl },
      ask: (request, nowMs) => askServer(managementUrl(values), key, JSON.stringify(request), nowMs),
    });
    for (const warning of result.warnings) reporter.warn(warning);
    reporter.result(
      { event: 'restored', at: iso(momentMs), ...result },
      printable(
        `restored ${result.containers.join(', ')} with ${result.itemCount} item(s) as of ${iso(momentMs)}`,
      ),
    );
    demandComplete('restore', result.isPartial === true, values);
  });
}

/** The command has three forms, and no flag of one is ignored in another. */
function misusesOf(values: RestoreValues, name: string | undefined): string[] {
  const { from = '', data = '', list } = values;
  const forms = [name !== undefined, data !== '', list].filter(Boolean).length;
  if (from === '' || forms === 0)
    return ['restore needs --from DIR and --data NEW, a DATABASE[/CONTAINER] or --list'];
  if (forms > 1) return ['restore takes only one of DATABASE[/CONTAINER], --data and --list'];
  if (name !== undefined && !/^[^/]+(\/[^/]+)?$/.test(name))
    return [`'${name}' is not DATABASE or DATABASE/CONTAINER`];
  return [
    ...(values.as !== undefined && name === undefined ? ['--as needs a DATABASE[/CONTAINER]'] : []),
    ...(list && (values.at !== undefined || values.disableTtl || values.allowPartial)
      ? ['--list takes no --at, --disable-ttl or --allow-partial']
      : []),
  ];
}

function printDrops(reporter: Reporter, drops: Awaited<ReturnType<typeof listBackedUpDrops>>): void {
  const rows = drops.map(({ database, container, cause, atMs }) => ({
    database,
    container,
    cause,
    time: iso(atMs),
    restoreAt: iso(atMs - 1),
  }));
  const lines = rows.map((row) =>
    printable(`${row.database}/${row.container}  ${row.cause}  --at ${row.restoreAt}`),
  );
  for (const { database, container, atMs } of drops.filter(({ isCopied }) => !isCopied)) {
    const name = printable(`${database}/${container}`);
    reporter.warn(`${name} cannot be restored to ${iso(atMs - 1)}: it was deleted before a backup copied it`);
  }
  reporter.result({ event: 'drops', drops: rows }, lines.join('\n') || 'the backup has no drop');
}

/** Milliseconds; NaN unless the text is a positive number with a unit. */
function parseDuration(text: string): number {
  const [, count, unit = ''] = /^(\d{1,9}(?:\.\d+)?)([a-z])$/.exec(text) ?? [];
  return Math.ceil(Number(count) * Number(UNIT_MS[unit])) || Number.NaN;
}
