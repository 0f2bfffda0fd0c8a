import { createRequire } from 'node:module';
import type { Logger as Pino, pino } from 'pino';
import { type Logger, type LogLevel, loggerOf } from '../base/index.ts';
import { createNodeRuntime } from '../runtime/index.ts';

/** Plain JSON: it is sent to region processes. */
export interface LoggingOptions {
  readonly logLevel: LogLevel | 'silent';
  /** One JSON object for each record, instead of the message alone. */
  readonly json: boolean;
  /** The account key, which is masked wherever it appears. */
  readonly key: string;
}

const LEVELS = ['debug', 'info', 'warn', 'error', 'silent'];
/** Keys in connection strings, signatures, passwords in URLs, and text shaped like a 64-byte key. */
const SECRETS = /(?<=AccountKey=|sig=|sig%3D)[\w+/=%.-]+|(?<=:\/\/[^\s:/@"]+:)[^\s@"\\]+(?=@)|[\w+/]{86}==/gi;

/** The server's logger. `write` receives whole records without the final newline. */
export function createLogger(
  options: LoggingOptions,
  write: (line: string) => void,
  load: typeof loadPino = loadPino,
): Logger {
  const { logLevel, json, key } = options;
  const mask = (text: string) =>
    text.replaceAll(key, '<key>').replaceAll(encodeURIComponent(key), '<key>').replace(SECRETS, '<key>');
  let structured: Pino | undefined;
  return loggerOf((message, level, fields = {}) => {
    if (LEVELS.indexOf(level) < LEVELS.indexOf(logLevel)) return;
    if (!json) return write(mask(message));
    try {
      structured ??= load((line) => write(mask(line.trimEnd())));
    } catch {
      // A process without a free descriptor cannot load a module, and must survive its report of that.
      const time = new Date(createNodeRuntime().nowMs());
      return write(mask(JSON.stringify({ level, time, ...fields, msg: message })));
    }
    structured[level](fields, message);
  });
}

/** Loaded at the first record, because most starts log nothing. */
function loadPino(write: (line: string) => void): Pino {
  const create: typeof pino = createRequire(import.meta.url)('pino');
  const formatters = { level: (level: string) => ({ level }) };
  return create({ level: 'debug', formatters, timestamp: create.stdTimeFunctions.isoTime }, { write });
}
