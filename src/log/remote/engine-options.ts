import type { Runtime } from '../../runtime/index.ts';
import type { Durability } from './postgres-durability.ts';

export interface EngineOptions {
  readonly runtime: Pick<Runtime, 'uuid'>;
  /** The stream's name, in ASCII. */
  readonly stream: string;
  readonly durability?: Durability;
}
