/** Start flags that change how the engine and the APIs behave. Plain JSON: it is sent to region processes. */
export interface Settings {
  /** Refuse what Orrery can do and the hosted service refuses. */
  readonly strict: boolean;
  /** The least growth of a region's log between two rounds of checkpoints, if not the default. */
  readonly checkpointBytes?: number | undefined;
  /** Origins of the web pages that may be clients; `*` allows every origin. */
  readonly cors: readonly string[];
}
