/** Begins a trouble between two regions that are connected; what it resolves to ends it. */
export type LinkTrouble = () => Promise<() => Promise<void>>;

/**
 * What carries the connections between the processes of regions. The server knows nothing of it: its own
 * faults are not asked, and no connection of it is told that anything is wrong.
 */
export interface Links {
  /** What they are made of, for people. */
  readonly dependencies: string;
  /** What a server has to be started with. */
  readonly env: Readonly<Record<string, string>>;
  readonly troubles: Readonly<Record<string, LinkTrouble>>;
  /** What shows that the troubles met any traffic. */
  readonly harm: { readonly what: string; readonly count: number };
  close(): Promise<void>;
}
