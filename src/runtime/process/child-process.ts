import { type ChildProcess, spawn } from 'node:child_process';
import { DatabaseError } from '../../errors/index.ts';

/** A process that runs one of our own entry points. */
export interface Child {
  readonly pid: number;
  /** SIGKILL ends it at once, SIGSTOP and SIGCONT freeze and thaw it, SIGTERM asks it to stop. */
  signal(name: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT'): void;
  /** Resolves when the process is gone. */
  readonly exited: Promise<{ readonly code: number | null; readonly signal: string | null }>;
}

/**
 * Starts Node.js on `entry` with `args`, and with this process's flags except those of the debugger. The
 * child shares this process's output, and gets the line `input` on its standard input. That input closes when
 * this process ends, and the child must then exit.
 */
export function startChild(entry: string, args: readonly string[], input: string): Child {
  const flags = process.execArgv.filter((flag) => !flag.startsWith('--inspect'));
  const child: ChildProcess = spawn(process.execPath, [...flags, entry, ...args], {
    stdio: ['pipe', 'inherit', 'inherit'],
    // The server of `start()` has no console, so Windows would open a window for each of its children.
    windowsHide: true,
  });
  child.stdin?.write(`${input}\n`);
  // If the child dies early, the broken pipe must not crash this process.
  child.stdin?.on('error', () => undefined);
  const exited = new Promise<{ code: number | null; signal: string | null }>((resolve) => {
    child.once('error', () => resolve({ code: null, signal: null }));
    child.once('exit', (code, signal) => resolve({ code, signal }));
  });
  const pid = child.pid ?? 0;
  let waker: ChildProcess | undefined;
  const signal: Child['signal'] = (name) => {
    if (process.platform === 'win32' && name === 'SIGCONT') return;
    if (process.platform === 'win32' && name === 'SIGSTOP') {
      throw new DatabaseError('BadRequest', 'Windows cannot pause a process; use --isolation none.');
    }
    waker?.kill('SIGKILL');
    waker = name === 'SIGSTOP' ? wakeWhenAlone(pid) : undefined;
    child.kill(name);
  };
  return { pid, signal, exited };
}

/**
 * A stopped child cannot notice that its parent is gone, and would hold its files and its port forever. So a
 * shell waits for this process to end, and then sends the child SIGCONT. Killing the shell cancels that.
 */
function wakeWhenAlone(pid: number): ChildProcess {
  const script = 'trap "" INT TERM HUP; read line; kill -CONT "$0"';
  const waker = spawn('/bin/sh', ['-c', script, String(pid)], { stdio: ['pipe', 'ignore', 'ignore'] });
  // If there is no shell, the child is still stopped.
  waker.on('error', () => undefined);
  waker.stdin?.on('error', () => undefined);
  return waker;
}

/** The first line that the parent process wrote to this process's standard input. */
export function readFirstInputLine(): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    process.stdin.setEncoding('utf8');
    process.stdin.on('data', (chunk: string) => {
      text += chunk;
      const end = text.indexOf('\n');
      if (end >= 0) resolve(text.slice(0, end));
    });
  });
}

/** Calls `listener` once the parent process is gone. */
export function onParentGone(listener: () => void): void {
  process.stdin.once('end', listener);
  process.stdin.once('close', listener);
}
