// A local Spark job that writes, counts and joins through the Cassandra connector. pom.xml pins both.
// Needs: Java, and `JAVA_17_HOME`.
import { cassandraVariables } from '../../harness/cassandra-java.mjs';
import { runScenarios, suiteArguments } from '../../harness/client-suite.mjs';
import { buildSuite, java17, javaCommand, openedPackages } from '../../harness/maven.mjs';

const OPENED = [
  'java.lang',
  'java.lang.invoke',
  'java.net',
  'java.nio',
  'java.util',
  'sun.nio.ch',
  'sun.util.calendar',
];

const options = suiteArguments({ default: { options: {}, scenarios: ['job'] } });
const classPath = buildSuite('cassandra-spark', { ...options, release: 17 });
const command = javaCommand(classPath, ...openedPackages(OPENED.map((name) => `java.base/${name}`)), 'Job');
await runScenarios(options, {
  commands: { spark: command.with(0, java17()) },
  env: { SPARK_LOCAL_IP: '127.0.0.1', SPARK_LOCAL_HOSTNAME: 'localhost' },
  prepare: cassandraVariables,
});
