import { DatabaseError } from '../../errors/index.ts';
import { outOfTime, type ScriptOutcome } from '../../script/index.ts';

/** The client's error for a failed script. None of the script's writes were committed. */
export function scriptFailure(outcome: Extract<ScriptOutcome, { kind: 'failed' }>): DatabaseError {
  const { reason, message, number } = outcome;
  const scriptLog = outcome.log || undefined;
  switch (reason) {
    case 'time':
      return outOfTime();
    case 'memory':
      return new DatabaseError('BadRequest', 'The script used up its memory; nothing was written.', {
        scriptLog,
      });
    case 'crash':
      return new DatabaseError('BadRequest', `The script could not be run to its end: ${message}`);
    case 'exception':
      return new DatabaseError(
        'BadRequest',
        `Encountered exception while executing Javascript. Exception = ${message}`,
        { substatus: number, scriptLog },
      );
  }
}
