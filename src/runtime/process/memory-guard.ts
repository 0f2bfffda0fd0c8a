/**
 * Keeps this process within its memory budget. The caps bound what is live, but V8 knows nothing of the
 * budget, and would let garbage grow to several times that. So the guard measures the process, and collects
 * in time.
 */
import { openSync, readSync } from 'node:fs';
import { totalmem } from 'node:os';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type MemoryBudget, processMemory } from '../../base/index.ts';
import { changeV8Flag } from './v8-flags.ts';

const SAMPLE_MS = 20;
/** Beyond this share of the budget the process is under pressure. The rest is for bursts between samples. */
const PRESSURE_SHARE = 0.7;
/** Under pressure, garbage may take the room up to this share, and at least the next share. */
const FULL_SHARE = 0.9;
const GARBAGE_SHARE = 0.06;
/** A large value is copied about this often on its way, and the allocator keeps what the peak took. */
const COPIES = 8;
/** The young generation stops doubling at this share. */
const YOUNG_SHARE = 1 / 40;

/** The memory limit of the container or service; undefined if it has none. */
export function containerMemoryLimit(): number | undefined {
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : undefined;
}

/** Call it once, before the regions open. */
export function guardMemory(budget: MemoryBudget | undefined): void {
  if (budget === undefined) return;
  processMemory.budget = budget;
  const limit = budget.bytes / budget.processes;
  const usedBytes = residentMeter(budget.processes);
  changeV8Flag({ flag: '--expose-gc', usual: '--no-expose-gc' });
  const collect = runInNewContext('gc') as () => void;
  let leastHeld = 0;
  let youngFactor = 2;
  const sample = (copiedBytes = 0): void => {
    const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')?.space_size ?? 0;
    const factor = young < limit * YOUNG_SHARE ? 2 : 1;
    if (factor !== youngFactor)
      changeV8Flag({ flag: `--semi-space-growth-factor=${factor}`, usual: '--semi-space-growth-factor=2' });
    youngFactor = factor;
    const used = usedBytes();
    const isUnderPressure = used > limit * PRESSURE_SHARE;
    // Otherwise V8 leaves the pages of its old generation almost half empty.
    if (isUnderPressure !== processMemory.isUnderPressure)
      changeV8Flag({
        flag: `--${isUnderPressure ? '' : 'no-'}optimize-for-size`,
        usual: '--no-optimize-for-size',
      });
    processMemory.isUnderPressure = isUnderPressure;
    const expected = used + COPIES * copiedBytes;
    if (expected <= limit * PRESSURE_SHARE) return;
    const held = heldBytes();
    leastHeld = Math.min(leastHeld, held);
    if (held - leastHeld < Math.max(limit * GARBAGE_SHARE, limit * FULL_SHARE - expected)) return;
    collect();
    leastHeld = heldBytes();
  };
  processMemory.sample = sample;
  setInterval(sample, SAMPLE_MS).unref();
}

function heldBytes(): number {
  const heap = getHeapStatistics();
  return heap.used_heap_size + heap.external_memory;
}

/** The server's processes share the program's mapped files, which only Linux tells from other memory. */
function residentMeter(processes: number): () => number {
  if (process.platform !== 'linux') return () => process.memoryUsage.rss();
  // The file stays open, so that a sample needs no free descriptor.
  const [file, buffer] = [openSync('/proc/self/status', 'r'), Buffer.alloc(4096)];
  return () => {
    const text = buffer.toString('latin1', 0, readSync(file, buffer, 0, buffer.length, 0));
    const [, own, mapped] = /^RssAnon:\s*(\d+) kB\s*RssFile:\s*(\d+)/m.exec(text) ?? [];
    return 1024 * (Number(own) + Number(mapped) / processes) || process.memoryUsage.rss();
  };
}
