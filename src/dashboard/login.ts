/**
 * Decides between the token form and the page. It keeps asking the node who the caller is, so the
 * page follows changed rules, and gives way to the form when a token is revoked or expires.
 */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { browser, type Submitted, type Typed } from './browser.js';
import { html } from './markup.js';
import { type Caller, readCaller } from './node.js';
import { pollRepeatedly } from './poll.js';
import { currentToken, keepToken } from './token.js';

/** What the page is told about its caller. */
export interface Login {
  readonly caller: Caller;
  /** True while the node does not answer. */
  readonly isSilent: boolean;
  /** When it last did, by Date.now(). */
  readonly heardAtMs: number;
  /** Forgets the token and shows the form. */
  onLeave(): void;
}

const ANONYMOUS = 'anonymous';
/** Any other character would be invalid in a header or a subprotocol. */
const TOKEN_CHARACTERS = /^[\w.~+-]+$/;
const NOT_VALID = 'This token is not valid. It may be mistyped, revoked or expired.';
const ENDED = 'Your token was revoked or has expired.';
const NO_TLS = 'This page is not served over TLS: others could read the token.';
const NO_ANSWER = 'The node cannot check credentials now. Try again.';

export function Brand() {
  return html`<h1>
    <svg viewBox="0 0 24 24" aria-hidden="true">
      <path d="M8 11V7a4 4 0 0 1 8 0v4" /><rect x="5" y="11" width="14" height="10" rx="2" />
    </svg>Holdfast
  </h1>`;
}

function TokenForm({ notice, onDone }: { notice: string; onDone: () => void }) {
  const [text, setText] = useState('');
  const [problem, setProblem] = useState(notice);
  /** Counts the attempts, because only the answer to the last one may take effect. */
  const attempts = useRef(0);
  const logIn = async (token: string, refusal: string): Promise<void> => {
    setProblem('');
    attempts.current += 1;
    const attempt = attempts.current;
    if (token !== '' && !TOKEN_CHARACTERS.test(token)) return setProblem(refusal);
    const caller = await readCaller(token).catch(() => undefined);
    if (attempt !== attempts.current) return;
    if (!caller) return setProblem(caller === null ? refusal : NO_ANSWER);
    keepToken(token);
    onDone();
  };
  const onSubmit = (event: Submitted): void => {
    event.preventDefault();
    if (text.trim() !== '') void logIn(text.trim(), NOT_VALID);
  };
  const onSkip = (): Promise<void> => logIn('', 'This cluster needs a token or a certificate.');
  // The input has no name, so that not even a submission by the browser puts it in a URL.
  return html`<header><${Brand} /></header>
    <main class="login"><section class="card">
      <h2>Log in</h2>
      <form id="login" onSubmit=${onSubmit}>
        <label>Bearer token
          <input id="token" type="password" autocomplete="off" autofocus value=${text}
            onInput=${(event: Typed) => setText(event.currentTarget.value)} />
        </label>
        <button class="button action" disabled=${text.trim() === ''}>Log in</button>${' '}
        <button class="link" type="button" onClick=${onSkip}>continue without a token</button>
      </form>
      ${problem && html`<p class="notice critical" id="problem" role="alert">${problem}</p>`}
      ${browser.isSecureContext ? '' : html`<p class="notice warning">${NO_TLS}</p>`}
      <p class="quiet">
        An administrator makes one with <code>holdfast auth token create PRINCIPAL</code>. It is
        kept until you log out or close this tab.
      </p>
    </section></main>`;
}

/** Who is logged in, for the header. Nothing while authentication is off. */
export function Who({ login: { caller, onLeave } }: { login: Login }) {
  if (!caller.auth_enabled) return html``;
  const hasToken = caller.token_id !== null;
  const how = hasToken || caller.principal === ANONYMOUS ? '' : ' (client certificate)';
  return html`<p class="who">
    <span class="pill" id="who" title=${caller.principal}>${caller.principal}${how}</span>
    <button class="link" onClick=${onLeave}>${hasToken ? 'log out' : 'log in with a token'}</button>
  </p>`;
}

/** Shows `page` to a caller whom the node accepts, and otherwise the form. */
export function Gate({ page }: { page: (props: { login: Login }) => VNode }) {
  const [caller, setCaller] = useState<Caller | null>(null);
  const [isSilent, setIsSilent] = useState(false);
  const [heardAtMs, setHeardAtMs] = useState(0);
  /** What the form says when it opens; null while it is closed. */
  const [notice, setNotice] = useState<string | null>(null);
  const leave = (why: string): void => {
    keepToken('');
    setCaller(null);
    setNotice(why);
  };
  useEffect(() => {
    if (notice !== null) return undefined;
    return pollRepeatedly(async (isWanted) => {
      const latest = await readCaller(currentToken()).catch(() => undefined);
      if (!isWanted()) return;
      setIsSilent(latest === undefined);
      if (latest !== undefined) setHeardAtMs(Date.now());
      if (latest === null) leave(currentToken() === '' ? '' : ENDED);
      else if (latest !== undefined) setCaller(latest);
    });
  }, [notice]);
  if (notice !== null)
    return html`<${TokenForm} notice=${notice} onDone=${() => setNotice(null)} />`;
  if (caller === null) {
    const state = isSilent ? html`<span class="live dot critical" id="live">no answer</span>` : '';
    return html`<header><${Brand} />${state}</header>`;
  }
  // The key discards what was shown under other rules.
  const key = JSON.stringify([caller.principal, caller.rules]);
  const login = { caller, isSilent, heardAtMs, onLeave: () => leave('') };
  return html`<${page} key=${key} login=${login} />`;
}
