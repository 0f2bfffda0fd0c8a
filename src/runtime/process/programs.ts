/** Other programs, run as children that never outlive this process. */
import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';

export interface SystemUser {
  readonly uid: number;
  readonly gid: number;
}

export interface ProgramOptions {
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The file to which its output is appended. */
  readonly logPath: string;
  readonly user?: SystemUser | undefined;
}

export interface Program {
  readonly pid: number | undefined;
  readonly exited: Promise<void>;
  signal(name: NodeJS.Signals): void;
}

/** Ends the program when the shell's input closes, which happens even if this process is killed. */
const WATCHDOG = 'read line; kill -TERM "$0"; kill -CONT "$0"';

/** Starts a program in its own process group, so that Ctrl-C leaves the order of stopping to the caller. */
export function startProgram({
  argv: [command = '', ...args],
  cwd,
  env,
  logPath,
  user,
}: ProgramOptions): Program {
  const output = openSync(logPath, 'a', 0o600);
  const child = spawn(command, args, {
    cwd,
    env,
    ...user,
    detached: true,
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  const { pid } = child;
  const watchdog =
    pid === undefined
      ? undefined
      : spawn('/bin/sh', ['-c', WATCHDOG, `${pid}`], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
  watchdog?.on('error', () => undefined);
  const exited = new Promise((resolve) => child.on('error', resolve).once('exit', resolve));
  return {
    pid,
    exited: exited.then(() => void watchdog?.kill('SIGKILL')),
    signal: (name) => child.kill(name),
  };
}

/** The first folder of a search path that holds the program. */
export function folderOfProgram(name: string, searchPath: string): string | undefined {
  return searchPath.split(delimiter).find((folder) => folder !== '' && existsSync(join(folder, name)));
}

/** What a program prints before it ends; empty if it fails. */
export function outputOfProgram(program: string, args: readonly string[]): string {
  try {
    return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return '';
  }
}

/** A process's command line; empty if it has ended. Only Linux has `/proc`, and its images may lack `ps`. */
export function commandLineOf(pid: number, platform: NodeJS.Platform = process.platform): string {
  try {
    if (platform === 'linux') return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
    return execFileSync('ps', ['-ww', '-o', 'command=', '-p', `${pid}`], { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return '';
  }
}

/**
 * The CPU time of a process that sleeps or is stopped, in the system's own form. Undefined while it runs or
 * waits for the disk, and where the system does not tell.
 */
export function restingCpuTimeOf(
  pid: number,
  platform: NodeJS.Platform = process.platform,
): string | undefined {
  try {
    if (platform === 'linux') {
      const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ');
      return /^[STt]$/.test(fields[0] ?? '') ? fields.slice(11, 13).join() : undefined;
    }
    if (platform === 'win32') return undefined;
    const line = execFileSync('ps', ['-o', 'state=', '-o', 'time=', '-p', `${pid}`], { stdio: 'pipe' });
    return /^\s*[STI]\S*\s+(\S+)/.exec(String(line))?.[1];
  } catch {
    return undefined;
  }
}

/** The first of these users that exists. */
export function findUser(names: readonly string[]): SystemUser | undefined {
  for (const name of names) {
    const id = (flag: string) => Number(execFileSync('id', [flag, name], { stdio: 'pipe' }));
    try {
      return { uid: id('-u'), gid: id('-g') };
    } catch {
      // Try the next name.
    }
  }
  return undefined;
}

/** Gives a folder to `user` and lets all users pass through its parent. False if `user` cannot reach it. */
export function giveFolder(path: string, user: SystemUser): boolean {
  chownSync(path, user.uid, user.gid);
  chmodSync(join(path, '..'), 0o711);
  try {
    execFileSync('test', ['-w', path], user);
    return true;
  } catch {
    return false;
  }
}
