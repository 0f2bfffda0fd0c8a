// Starts Apache Cassandra on loopback, from its Maven artifacts.
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { freePort } from '../../test/kit/ports.mjs';
import { java17, mavenLibraries, openedPackages } from './maven.mjs';
import { makeDataFolder, readyLine, startProcess } from './program.mjs';

const START_MS_MAX = 180_000;
const OPENED = [
  ...[
    'io',
    'lang',
    'lang.reflect',
    'math',
    'net',
    'nio',
    'util',
    'util.concurrent',
    'util.concurrent.atomic',
  ].map((name) => `java.base/java.${name}`),
  ...['loader', 'math', 'misc', 'module', 'ref', 'reflect'].map((name) => `java.base/jdk.internal.${name}`),
  ...['java.base/sun.nio.ch', 'java.rmi/sun.rmi.registry', 'java.rmi/sun.rmi.server'],
  'jdk.management/com.sun.management.internal',
];
const LOGGING = `<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%level %msg%n</pattern></encoder></appender>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>`;

function settingsAt(port) {
  return {
    cluster_name: 'peer',
    num_tokens: 1,
    partitioner: 'org.apache.cassandra.dht.Murmur3Partitioner',
    endpoint_snitch: 'SimpleSnitch',
    seed_provider: [
      {
        class_name: 'org.apache.cassandra.locator.SimpleSeedProvider',
        parameters: [{ seeds: `127.0.0.1:${port + 1}` }],
      },
    ],
    listen_address: '127.0.0.1',
    rpc_address: '127.0.0.1',
    native_transport_port: port,
    storage_port: port + 1,
    // As Orrery does, Cassandra then syncs a write before it acknowledges it.
    commitlog_sync: 'batch',
    auto_snapshot: false,
    sasi_indexes_enabled: true,
    storage_compatibility_mode: 'NONE',
  };
}

/** Resolves with `stop`, the `pid`, and a driver's `contactPoint` and `localDataCenter`. The server ends with the process. */
export async function startCassandra() {
  const java = java17();
  const libraries = mavenLibraries('cassandra');
  const [folder, port] = [await makeDataFolder(), await freePort(10)];
  const [config, logging] = ['cassandra.yaml', 'logback.xml'].map((name) => join(folder, name));
  // JSON is valid YAML.
  writeFileSync(config, JSON.stringify(settingsAt(port)));
  writeFileSync(logging, LOGGING);
  const properties = {
    'cassandra-foreground': 'yes',
    'cassandra.config': pathToFileURL(config),
    'cassandra.storagedir': folder,
    'cassandra.skip_wait_for_gossip_to_settle': 0,
    'cassandra.test.flush_local_schema_changes': false,
    'logback.configurationFile': logging,
  };
  const jamm = readdirSync(libraries).find((name) => name.startsWith('jamm-'));
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  const server = startProcess([
    ...[java, '-Xmx1g', `-javaagent:${join(libraries, jamm)}`, ...openedPackages(OPENED)],
    ...Object.entries(properties).map(([name, value]) => `-D${name}=${value}`),
    ...['-cp', join(libraries, '*'), 'org.apache.cassandra.service.CassandraDaemon'],
  ]);
  await readyLine(server, (line) => line.includes('Startup complete'), START_MS_MAX).catch((error) => {
    throw new Error(`${error.message}\n${server.output.stdout.slice(-20).join('\n')}`);
  });
  const stop = () => {
    server.child.kill('SIGKILL');
    return server.exited;
  };
  return { stop, pid: server.child.pid, contactPoint: `127.0.0.1:${port}`, localDataCenter: 'datacenter1' };
}
