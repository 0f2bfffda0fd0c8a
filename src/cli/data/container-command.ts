/** What `query`, `import` and `export` share: their first argument, finding the server, and errors. */

import { DATA_OPTIONS, environment, type OptionTable, readFlags, type Values } from '../../config/index.ts';
import { findEndpoint } from '../sql-endpoint.ts';
import { messageOf, refuse, type Terminal } from '../terminal.ts';
import { noteLine } from './output.ts';
import { SqlClient } from './sql-client.ts';

export interface Invocation<T extends OptionTable> {
  readonly client: SqlClient;
  readonly database: string;
  readonly container: string;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  /** The argument after the container; empty if the command takes none. */
  readonly argument: string;
  readonly values: Values<T>;
  readonly json: boolean;
  readonly terminal: Terminal;
}

interface Definition<T extends OptionTable> {
  readonly usage: string;
  readonly options: T;
  readonly takesArgument: boolean;
  /** Whether the argument names databases and containers itself. The user may then leave those out. */
  readonly namesContainers?: (argument: string) => boolean;
  /** How long a request is repeated if the server stops answering. A cursor's next page must not be. */
  readonly outageMs?: number;
  readonly run: (invocation: Invocation<T>) => Promise<number>;
}

/** Makes a command whose first argument is DATABASE/CONTAINER. The command resolves to its exit code. */
export function containerCommand<T extends OptionTable>({
  usage,
  options,
  takesArgument,
  namesContainers,
  outageMs,
  run,
}: Definition<T>): (argv: readonly string[], terminal: Terminal) => Promise<number> {
  const table = { ...options, ...DATA_OPTIONS };
  return async (argv, terminal) => {
    const { values, sources, positionals, problems } = readFlags<typeof DATA_OPTIONS>(
      table,
      argv,
      environment(),
    );
    const { json } = values;
    const isOptional = namesContainers?.(positionals.at(-1) ?? '') === true;
    const words = isOptional && positionals.length === 1 ? ['', ...positionals] : positionals;
    const [place = '', argument = ''] = words;
    const [, database = '', container = ''] = /^([^/]+)(?:\/([^/]+))?$/.exec(place) ?? [];
    const isPlaced = container !== '' || (isOptional && place === database);
    const isComplete = isPlaced && words.length === (takesArgument ? 2 : 1);
    if (!isComplete || problems.length > 0) {
      refuse(terminal, json, isComplete ? problems : [...problems, `usage: ${usage}`]);
      return 2;
    }
    try {
      const onOutage = (reason: string) => terminal.err(noteLine(json, `trying again: ${reason}`));
      const patience = outageMs === undefined ? undefined : { outageMs, onOutage };
      const client = new SqlClient(await findEndpoint(values, sources), values.key, patience);
      const link = `dbs/${database}/colls/${container}`;
      return await run({
        client,
        database,
        container,
        link,
        argument,
        values: values as unknown as Values<T>,
        json,
        terminal,
      });
    } catch (error) {
      // The output's reader has closed the pipe, as `head` does.
      if (Object(error).code === 'EPIPE') return 0;
      refuse(terminal, json, [messageOf(error)]);
      return 1;
    }
  };
}
