import { environment, MOVE_OPTIONS, RANGE_OPTIONS, readFlags } from '../config/index.ts';
import { carryOut } from './order.ts';
import { refuse, type Terminal } from './terminal.ts';

interface SplitResult {
  readonly range: string;
  readonly into: readonly string[];
  readonly isDone: boolean;
}

interface MergeResult {
  readonly ranges: readonly string[];
  readonly into: string;
  readonly isDone: boolean;
}

interface MoveResult {
  readonly range: string;
  readonly shard: number;
  readonly isDone: boolean;
  readonly followers?: readonly string[];
}

/**
 * Runs `orrery split DATABASE/CONTAINER`. The exit code is 0 when the range is split or still splitting, 1
 * when the request is refused or no server answers, and 2 for a wrong command line.
 */
export function split(argv: readonly string[], terminal: Terminal): Promise<number> {
  return changeRanges('split', argv, terminal, (answer) => describeSplit(answer as SplitResult));
}

/** Runs `orrery merge DATABASE/CONTAINER`, with the exit codes of `split`. */
export function merge(argv: readonly string[], terminal: Terminal): Promise<number> {
  return changeRanges('merge', argv, terminal, (answer) => describeMerge(answer as MergeResult));
}

/** Runs `orrery move DATABASE/CONTAINER --shard N`, with the exit codes of `split`. */
export function move(argv: readonly string[], terminal: Terminal): Promise<number> {
  return changeRanges('move', argv, terminal, (answer) => describeMove(answer as MoveResult));
}

async function changeRanges(
  command: 'split' | 'merge' | 'move',
  argv: readonly string[],
  terminal: Terminal,
  describe: (answer: unknown) => string,
): Promise<number> {
  const { values, positionals, problems } = readFlags(
    command === 'move' ? MOVE_OPTIONS : RANGE_OPTIONS,
    argv,
    environment(),
  );
  const [container, ...more] = positionals;
  const found = [...problems, ...more.map((word) => `unexpected argument '${word}'`)];
  if (container === undefined) found.push(`${command} needs a container: DATABASE/CONTAINER`);
  const shard = 'shard' in values && typeof values.shard === 'number' ? values.shard : undefined;
  if (command === 'move' && shard === undefined) found.push('move needs --shard N');
  if (found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  const { range } = values;
  const body = { container, ...(range !== undefined && { range }), ...(shard !== undefined && { shard }) };
  const tell = (answer: unknown) => [describe(answer)];
  return carryOut({ method: 'POST', path: `/${command}`, body, tell }, values, terminal);
}

function describeSplit({ range, into, isDone }: SplitResult): string {
  const children = into.join(' and ');
  if (isDone) return `range ${range} was split into ${children}`;
  return `range ${range} is being split into ${children}; it serves until they are ready`;
}

function describeMerge({ ranges, into, isDone }: MergeResult): string {
  const parents = ranges.join(' and ');
  if (isDone) return `ranges ${parents} were merged into ${into}`;
  return `ranges ${parents} are being merged into ${into}; they serve until every region is ready`;
}

function describeMove({ range, shard, isDone, followers }: MoveResult): string {
  const own = isDone
    ? `range ${range} was moved to shard ${shard}`
    : `range ${range} is moving to shard ${shard}; it serves while it is copied`;
  if (followers === undefined) return own;
  return `${own}; the other unsharded collections of its database follow: ${followers.join(', ')}`;
}
