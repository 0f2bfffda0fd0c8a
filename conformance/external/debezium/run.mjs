// Debezium's embedded engine with its MongoDB connector, which needs no Kafka broker. pom.xml pins them.
import { runScenarios, suiteArguments } from '../../harness/client-suite.mjs';
import { buildSuite, javaCommand } from '../../harness/maven.mjs';
import { replicaSetVariables } from '../../harness/mongo-servers.mjs';

const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['copy', 'large', 'outage'] },
  single: { options: { write: 'single' }, scenarios: ['failover'] },
  workers: { options: { workers: 2 }, scenarios: ['copy', 'outage'] },
};

const options = suiteArguments(DEPLOYMENTS);
const java = javaCommand(buildSuite('debezium', options), 'Capture');
await runScenarios(options, { commands: { debezium: java }, prepare: replicaSetVariables });
