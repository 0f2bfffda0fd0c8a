/** Signing in and out. The form lies above the page, so an open dialog or editor keeps its input. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { askForSignIn, hasStatus, manage, send, serverRoot, signIn, signInForm } from '../api/http.ts';
import { Button, Problem } from './parts.tsx';
import { refresh, useLoad, useStore } from './state.ts';

interface Caller {
  /** Set for a key of a further account. */
  account: string | null;
  isKeyPublic: boolean;
}

/** Nothing under the public key, where every caller is an owner. */
export function SignInButton() {
  const { key } = useStore(signIn);
  const { data } = useLoad(() => manage<Caller>('GET', `${serverRoot()}/caller`), []);
  if (key === undefined && data?.isKeyPublic !== false) return null;
  // A reload forgets the key, and all that was read with it.
  const act = key === undefined ? askForSignIn : () => location.reload();
  return (
    <Button kind="quiet" onClick={act}>
      {key === undefined ? 'Sign in' : 'Sign out'}
    </Button>
  );
}

/** @throws Error unless the key opens this account. */
async function signInWith(key: string): Promise<void> {
  const read = <T,>(path: string) => send<T>('GET', path, undefined, { authorization: `Bearer ${key}` });
  const { body: caller } = await read<Caller>(`${serverRoot()}/caller`).catch((error) => {
    throw hasStatus(error, 401) ? new Error('The server did not accept that key.') : error;
  });
  await read('account');
  signIn.set({ key, isFurther: caller.account !== null });
}

export function SignInForm() {
  const close = useStore(signInForm);
  return close ? <Form close={close} /> : null;
}

function Form({ close }: { close(isSignedIn: boolean): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [key, setKey] = useState('');
  const [error, setError] = useState<Error>();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    signInWith(key.trim()).then(() => {
      close(true);
      refresh();
    }, setError);
  };
  return (
    <dialog ref={dialog} class="card" aria-labelledby="sign-in" onClose={() => close(false)}>
      <form class="stack" onSubmit={submit}>
        <h2 id="sign-in">Sign in to Orrery</h2>
        <p class="muted">
          Enter a key of this account, or of the server's default account. It stays in this tab's memory.
        </p>
        <label class="field">
          Key
          <input
            type="password"
            required
            pattern="\s*[A-Za-z0-9+\/=]+\s*"
            title="A Base64 key"
            value={key}
            onInput={(event) => setKey(event.currentTarget.value)}
          />
        </label>
        <Problem error={error} />
        <div class="row">
          <span class="grow" />
          <Button onClick={() => close(false)}>Cancel</Button>
          <button type="submit" class="primary">
            Sign in
          </button>
        </div>
      </form>
    </dialog>
  );
}
