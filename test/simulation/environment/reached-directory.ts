import type { Directory } from '../../../src/account/index.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';

/**
 * The directory as one life of a region reaches it. Nobody stops the objects of a life that lost its power:
 * they go on hearing of changes, and must not have a word in them with what they knew then.
 */
export function reachedFrom(machine: Pick<SimulatedMachine, 'isHalted'>, directory: Directory): Directory {
  return {
    get state() {
      return directory.state;
    },
    execute: (command) => (machine.isHalted ? new Promise(() => undefined) : directory.execute(command)),
    onChange: (listener) => directory.onChange(listener),
    closed: directory.closed,
    close: () => directory.close(),
    findDatabase: (reference) => directory.findDatabase(reference),
    findContainer: (database, container) => directory.findContainer(database, container),
    containersOf: (rid) => directory.containersOf(rid),
    offerFor: (rid) => directory.offerFor(rid),
    findScript: (rid, kind, reference) => directory.findScript(rid, kind, reference),
    scriptsOf: (rid, kind) => directory.scriptsOf(rid, kind),
  };
}
