// Downloads the Java libraries that a suite's pom.xml names, and compiles its programs.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder, runStep } from './client-suite.mjs';
import { requireProgram } from './requirements.mjs';

const COPY_LIBRARIES = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies';

/** The folder with the jars of `external/SUITE/pom.xml`. Maven runs only if that file has changed. */
export function mavenLibraries(suite) {
  const sources = fileURLToPath(new URL(`../external/${suite}/`, import.meta.url));
  const [libraries, installed] = ['lib', 'installed.xml'].map((name) => join(cacheFolder(suite), name));
  const wanted = readFileSync(join(sources, 'pom.xml'), 'utf8');
  if (existsSync(installed) && readFileSync(installed, 'utf8') === wanted) return libraries;
  requireProgram('mvn', "Debian's maven");
  rmSync(libraries, { recursive: true, force: true });
  runStep(sources, 'mvn', '--batch-mode', '--quiet', COPY_LIBRARIES, `-DoutputDirectory=${libraries}`);
  writeFileSync(installed, wanted);
  return libraries;
}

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

/** The flags that let a program reflect on these packages of the JDK, each given as `MODULE/PACKAGE`. */
export const openedPackages = (names) => names.map((name) => `--add-opens=${name}=ALL-UNNAMED`);
