import { assert } from '../../base/index.ts';
import { CLUSTER_VERSION, clusterVersionOf, namesOfVersion } from '../cluster-version.ts';
import type { Directory } from './directory.ts';

/** Does nothing if the account has this version or a later one. */
export async function raiseClusterVersion(directory: Directory, version = CLUSTER_VERSION): Promise<void> {
  assert(version <= CLUSTER_VERSION, 'a node raises an account only to a version that it can read');
  if (version > clusterVersionOf(directory.state))
    await directory.execute({ kind: 'enableFeatures', features: namesOfVersion(version) });
}
