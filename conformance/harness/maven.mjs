// Downloads the Java libraries that a suite's pom.xml names, and compiles its programs.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder, runStep } from './client-suite.mjs';
import { notRun, requireToolchain } from './requirements.mjs';

const COPY_LIBRARIES = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';

/** The folder with the jars of `external/SUITE/pom.xml`. Maven runs only if that file has changed. */
export function mavenLibraries(suite) {
  const sources = fileURLToPath(new URL(`../external/${suite}/`, import.meta.url));
  const [libraries, installed] = ['lib', 'installed.xml'].map((name) => join(cacheFolder(suite), name));
  const wanted = readFileSync(join(sources, 'pom.xml'), 'utf8');
  if (existsSync(installed) && readFileSync(installed, 'utf8') === wanted) return libraries;
  requireToolchain('mvn');
  rmSync(libraries, { recursive: true, force: true });
  runStep(sources, 'mvn', '--batch-mode', '--quiet', COPY_LIBRARIES, `-DoutputDirectory=${libraries}`);
  writeFileSync(installed, wanted);
  return libraries;
}

/** Downloads a suite's libraries and compiles its programs. Returns the entries of their class path. */
export function buildSuite(suite, { install, release = 25 }) {
  requireToolchain('javac');
  const libraries = mavenLibraries(suite);
  if (install) process.exit();
  const sources = fileURLToPath(new URL(`../external/${suite}/`, import.meta.url));
  const classes = join(cacheFolder(suite), 'classes');
  rmSync(classes, { recursive: true, force: true });
  mkdirSync(classes);
  const files = readdirSync(sources).filter((name) => name.endsWith('.java'));
  const flags = [
    `--release=${release}`,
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

/** The `java` for Cassandra 5.0 and Spark 3.5, which do not start on Java 25. */
export function java17() {
  const java = join(process.env.JAVA_17_HOME ?? '', 'bin/java');
  if (process.env.JAVA_17_HOME && existsSync(java)) return java;
  return notRun(
    "JAVA_17_HOME does not name the folder of a Java 17, such as Debian's openjdk-17-jre-headless",
  );
}

export const javaCommand = (classPath, ...argv) => [
  'java',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-cp',
  classPath.join(delimiter),
  ...argv,
];

/** The class path of Cassandra's Java driver, without Azure's extension, which would replace its defaults. */
export function plainCassandraDriver() {
  const libraries = mavenLibraries('cassandra-java');
  const jars = readdirSync(libraries).filter((name) => !name.includes('azure-cosmos-cassandra'));
  return jars.map((name) => join(libraries, name));
}

/** Without these flags, the JDK warns of Netty's native code and memory access. */
export const NETTY_FLAGS = ['--enable-native-access=ALL-UNNAMED', '--sun-misc-unsafe-memory-access=allow'];

/** The flags that let a program reflect on these packages of the JDK, each given as `MODULE/PACKAGE`. */
export const openedPackages = (names) => names.map((name) => `--add-opens=${name}=ALL-UNNAMED`);
