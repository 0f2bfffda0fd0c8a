import type { JsonObject } from './json.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** The operator's log. A message is complete without its fields, which are there for log search. */
export type Logger = Readonly<Record<LogLevel, (message: string, fields?: JsonObject) => void>>;

/** A logger that passes the records of every level to one function. */
export function loggerOf(write: (message: string, level: LogLevel, fields?: JsonObject) => void): Logger {
  const at = (level: LogLevel) => (message: string, fields?: JsonObject) => write(message, level, fields);
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}
