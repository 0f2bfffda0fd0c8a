// Cassandra's Java driver, Azure's extension of it, and Spring Data Cassandra. pom.xml pins them.
// Needs: Java.
import { cassandraVariables } from '../../harness/cassandra-java.mjs';
import { runScenarios, suiteArguments } from '../../harness/client-suite.mjs';
import { buildSuite, javaCommand } from '../../harness/maven.mjs';

const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['protocol', 'tokens', 'spring', 'region', 'preferred'] },
  single: { options: { write: 'single' }, scenarios: ['failover'] },
  workers: { options: { workers: 2 }, scenarios: ['protocol', 'tokens', 'region'] },
};

const options = suiteArguments(DEPLOYMENTS);
const classPath = buildSuite('cassandra-java', options);
// The extension replaces the driver's defaults, if its jar comes first.
const extension = classPath.find((entry) => entry.includes('azure-cosmos-cassandra'));
const plain = classPath.filter((entry) => entry !== extension);

function commandOf(scenario) {
  if (scenario === 'spring') return javaCommand(plain, 'SpringData');
  return javaCommand(scenario === 'preferred' ? [extension, ...plain] : plain, 'Driver', scenario);
}

await runScenarios(options, { commands: { java: commandOf }, prepare: cassandraVariables });
