/** The release of Cassandra that a region announces. */
export interface Release {
  readonly version: string;
  readonly cqlVersion: string;
  /** The highest version of the native protocol. */
  readonly protocolVersion: number;
}

/** Announced unless `--strict` is set, because cqlsh sends DESCRIBE only to Cassandra 4 and later. */
const CURRENT: Release = { version: '5.0.0', cqlVersion: '3.4.7', protocolVersion: 5 };
const AZURE: Release = { version: '3.11.2', cqlVersion: '3.4.4', protocolVersion: 4 };

export const releaseOf = (isStrict: boolean): Release => (isStrict ? AZURE : CURRENT);
