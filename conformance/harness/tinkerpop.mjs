// Apache TinkerPop from its Maven artifacts: Gremlin Server with an empty TinkerGraph, and the Java driver.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from '../../test/kit/ports.mjs';
import { mavenLibraries } from './maven.mjs';
import { requireToolchain } from './requirements.mjs';

const SERIALIZERS = ['GraphSONMessageSerializerV3', 'GraphBinaryMessageSerializerV1'];

/** Downloads the libraries unless they are there, and returns their class path. */
export function installTinkerPop() {
  requireToolchain('javac');
  return join(mavenLibraries('gremlin-server'), '*');
}

/** YAML includes JSON. */
function writeSettings(folder, port, indexedKeys) {
  writeFileSync(
    join(folder, 'graph.properties'),
    'gremlin.graph=org.apache.tinkerpop.gremlin.tinkergraph.structure.TinkerGraph\n',
  );
  const indexes = indexedKeys.map((key) => `graph.createIndex('${key}', Vertex);\n`);
  writeFileSync(join(folder, 'bind.groovy'), `${indexes.join('')}[g: traversal().with(graph)]\n`);
  const plugins = {
    'org.apache.tinkerpop.gremlin.jsr223.ScriptFileGremlinPlugin': { files: ['bind.groovy'] },
  };
  const settings = {
    host: '127.0.0.1',
    port,
    maxContentLength: 4 << 20,
    graphs: { graph: 'graph.properties' },
    scriptEngines: { 'gremlin-lang': {}, 'gremlin-groovy': { plugins } },
    serializers: SERIALIZERS.map((name) => ({ className: `org.apache.tinkerpop.gremlin.util.ser.${name}` })),
  };
  writeFileSync(join(folder, 'server.yaml'), JSON.stringify(settings));
}

/** Resolves once the server listens. Its scripts need `language: 'gremlin-lang'`. */
export async function startGremlinServer({ indexedKeys = [] } = {}) {
  const classPath = installTinkerPop();
  const folder = mkdtempSync(join(tmpdir(), 'orrery-gremlin-server-'));
  const port = await freePort(10);
  writeSettings(folder, port, indexedKeys);
  const main = 'org.apache.tinkerpop.gremlin.server.GremlinServer';
  // The server logs each failed request, with its stack.
  const logs = ['defaultLogLevel=error', `log.${main}=info`].map((one) => `-Dorg.slf4j.simpleLogger.${one}`);
  const child = spawn('java', ['-Xmx1g', ...logs, '-cp', classPath, main, 'server.yaml'], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(child, 'exit');
  const kill = () => child.kill('SIGKILL');
  process.once('exit', kill);
  const stop = async () => {
    kill();
    await exited;
    rmSync(folder, { recursive: true });
  };
  const lines = [];
  const isListening = await new Promise((resolve) => {
    const log = createInterface(child.stderr).on('close', () => resolve(false));
    log.on('line', (line) => {
      if (lines.length < 100) lines.push(line);
      if (line.includes('Channel started at port')) resolve(true);
    });
  });
  if (isListening) return { url: `ws://127.0.0.1:${port}/gremlin`, pid: child.pid, stop };
  await stop();
  throw new Error(`Gremlin Server did not start:\n${lines.join('\n')}`);
}
