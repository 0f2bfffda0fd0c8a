/** Which APIs listen besides SQL, and on which ports. */
import type { Reading } from './flags.ts';
import type { OPTIONS } from './options.ts';

const DEFAULT_PORTS = { mongo: 10_255, cassandra: 10_350, gremlin: 8901, table: 8902 } as const;
type Name = keyof typeof DEFAULT_PORTS;

export interface ApiPort {
  readonly api: Name;
  /** 0 picks a free port. */
  readonly port: number;
  /** The user chose the port, so a free one cannot replace it. */
  readonly isRequired: boolean;
}

/** The global port of each API in `--apis`. */
export function readApiPorts(reading: Reading<typeof OPTIONS>, problems: string[]): readonly ApiPort[] {
  const { values, sources } = reading;
  const known = Object.keys(DEFAULT_PORTS) as Name[];
  const listed = values.apis.split(',').map((name) => name.trim().toLowerCase());
  for (const name of listed) {
    if (name !== 'sql' && name !== 'nosql' && !Object.hasOwn(DEFAULT_PORTS, name))
      problems.push(`--apis takes sql, ${known.join(', ')}; not '${name}'`);
  }
  const portOf = (api: Name): ApiPort => {
    const given = values[`${api}Port`];
    const port = given ?? (sources.has('port') ? 0 : DEFAULT_PORTS[api]);
    return Object.freeze({ api, port, isRequired: given !== undefined && given !== 0 });
  };
  return Object.freeze(known.filter((api) => listed.includes(api)).map(portOf));
}
