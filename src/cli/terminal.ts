/** Where commands write; whole lines. */
export interface Terminal {
  out(line: string): void;
  err(line: string): void;
}

/** Prints why a command cannot run, as JSON or as text. */
export function refuse(terminal: Terminal, asJson: boolean, problems: readonly string[]): void {
  if (asJson) terminal.err(JSON.stringify({ event: 'refused', problems }));
  else for (const problem of problems) terminal.err(`orrery: ${problem}`);
}

/** The message of whatever was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** A command cannot go on; the message is for the user. */
export class CommandError extends Error {
  override name = 'CommandError';
}

/** Escapes characters as JSON does; by default the control characters, which could steer a terminal. */
export function printable(text: string, characters = /\p{Cc}/gu): string {
  return text.replace(characters, (found) =>
    found === '\n' ? '\\n' : `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/**
 * Call it last: what the command has written stays, and its notes have named the gaps. @throws CommandError
 */
export function demandComplete(
  noun: string,
  isPartial: boolean,
  values: { readonly allowPartial: boolean },
): void {
  if (isPartial && !values.allowPartial)
    throw new CommandError(`the ${noun} is kept, but is not complete; --allow-partial accepts that`);
}
