// Downloads the Java libraries that a suite's pom.xml names.
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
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

/** The flags that let a program reflect on these packages of the JDK, each given as `MODULE/PACKAGE`. */
export const openedPackages = (names) => names.map((name) => `--add-opens=${name}=ALL-UNNAMED`);
