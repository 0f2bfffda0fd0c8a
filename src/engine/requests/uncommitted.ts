/**
 * How an attempt at a write tells the loop that repeats it that it has written nothing. These errors reach no
 * client, so no layer counts or charges them. They are known by their messages, which survive a router.
 */
import { DatabaseError } from '../../errors/index.ts';

const MESSAGES = {
  /** Another write has changed what the attempt read, or is ahead of it in an item's queue. */
  overtaken: 'The attempt at a write was overtaken.',
  /** The write cannot be decided in this place: its shard is elsewhere, or it takes too long. */
  misplaced: 'The attempt at a write cannot run here.',
  /** The items are not as a draft has assumed. */
  corrected: 'The draft of a write has assumed other items.',
} as const;

type Reason = keyof typeof MESSAGES;

export class Uncommitted extends DatabaseError {
  constructor(reason: Reason) {
    super('RetryWith', MESSAGES[reason]);
  }
}

/** Nobody reads their stack traces, so one instance of each is shared. */
export const OVERTAKEN = new Uncommitted('overtaken');
export const MISPLACED = new Uncommitted('misplaced');

export function isUncommitted(error: unknown, reason?: Reason): boolean {
  if (!(error instanceof DatabaseError) || error.code !== 'RetryWith') return false;
  const messages: string[] = reason === undefined ? Object.values(MESSAGES) : [MESSAGES[reason]];
  return messages.includes(error.message);
}
