// Debezium's embedded engine keeps a copy of a MongoDB collection through a snapshot, a restart, split events,
// outages and failovers. It needs no Kafka broker. pom.xml pins it and its connector.
// Needs: Java.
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
