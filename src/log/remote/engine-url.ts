import { LogEngineError } from './log-engine.ts';

/** Splits `scheme://user:password@a,b:2/path?query` into one URL for each host. */
export function memberUrls(text: string): URL[] {
  const [, start = '', hosts = '', rest = ''] = /^(\w+:\/\/(?:[^/?]*@)?)([^/?]+)(.*)$/.exec(text) ?? [];
  return hosts.split(',').map((host) => {
    // The message does not repeat the URL, which may hold a password.
    if (host === '' || !URL.canParse(start + host + rest))
      throw new LogEngineError("an engine's address has the form scheme://host[:port][,host[:port]…][/name]");
    return new URL(start + host + rest);
  });
}
