// What the suites of Cassandra's Java clients share.
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder, runStep } from './client-suite.mjs';
import { mavenLibraries } from './maven.mjs';
import { requireProgram } from './requirements.mjs';

/** Downloads a suite's libraries and compiles its programs. Returns the entries of their class path. */
export function buildSuite(suite, { install }) {
  requireProgram('javac', "a JDK 17, such as Debian's default-jdk-headless");
  const libraries = mavenLibraries(suite);
  if (install) process.exit();
  const sources = fileURLToPath(new URL(`../external/${suite}/`, import.meta.url));
  const classes = join(cacheFolder(suite), 'classes');
  rmSync(classes, { recursive: true, force: true });
  mkdirSync(classes);
  const files = readdirSync(sources).filter((name) => name.endsWith('.java'));
  const flags = [
    '-encoding',
    'UTF-8',
    '-proc:none',
    '-nowarn',
    '-parameters',
    '-cp',
    join(libraries, '*'),
    '-d',
    classes,
  ];
  runStep(sources, 'javac', '-J-XX:TieredStopAtLevel=1', ...flags, ...files);
  return [classes, ...readdirSync(libraries).map((name) => join(libraries, name))];
}

export const javaCommand = (classPath, ...argv) => [
  'java',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-cp',
  classPath.join(delimiter),
  ...argv,
];

/** The settings of a server's global Cassandra port, and the name of its last region. */
export function cassandraVariables({ apis: { cassandra }, regions }) {
  const [host, port] = cassandra.contactPoint.split(':');
  return {
    CASSANDRA_HOST: host,
    CASSANDRA_PORT: port,
    CASSANDRA_DATA_CENTER: cassandra.localDataCenter,
    CASSANDRA_USER: cassandra.username,
    LAST_REGION: regions.at(-1).name,
  };
}
