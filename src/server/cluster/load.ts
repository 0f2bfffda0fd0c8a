/** The code of clusters, which `orrery start` never loads. */
export function loadCluster(): Promise<typeof import('./exports.ts')> {
  return import('./exports.ts');
}
