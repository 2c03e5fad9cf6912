/**
 * The force-release form. Without --dashboard-admin it shows the CLI command instead.
 *
 * The token and the idempotency key are fixed when the form opens, so a retry has no second effect
 * and a later holder is not affected.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import { holdfastCommand, PLACEHOLDER } from '../../views/shell-quote.js';
import type { Element, Submitted, Typed } from '../browser.js';
import { html } from '../markup.js';
import { Needs } from '../rights.js';
import { type Forced, forceRelease, hasPath, type Lock } from './requests.js';

/** The token and the idempotency key, fixed when the form opens. */
interface Target {
  readonly token: number;
  readonly key: string;
}

/** crypto.randomUUID is not available on a page that is served over plain HTTP. */
function newKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

function Hint({ lock }: { lock: Lock }) {
  const token = lock.holder?.fencing_token;
  if (token === undefined) return html``;
  const command = holdfastCommand('admin force-release', lock.name, { token, reason: PLACEHOLDER });
  return html`<p class="quiet" id="read-only">
    This page is read-only. To free the lock by force: <code class="command">${command}</code>
  </p>`;
}

function Done({ lock, forced }: { lock: Lock; forced: Forced }) {
  const { fencing_token: token, barrier_token: barrier } = forced;
  const command = holdfastCommand('guard raise', lock.name, { token: barrier });
  return html`<p id="forced" class="notice warning" role="alert">
    Token ${token} is ended. Barrier token <b>${barrier}</b>: its holder may write until every guard
    of the lock has it: <code class="command">${command}</code>
  </p>`;
}

function Form({ lock }: { lock: Lock }) {
  const [target, setTarget] = useState<Target | null>(null);
  const [actor, setActor] = useState('');
  const [reason, setReason] = useState('');
  const [problem, setProblem] = useState('');
  const [forced, setForced] = useState<Forced | null>(null);
  const first = useRef<Element>(null);
  useEffect(() => first.current?.focus(), [target]);
  const send = async ({ token, key }: Target): Promise<void> => {
    setProblem('');
    try {
      setForced(await forceRelease(lock.name, { token, actor, reason, key }));
    } catch (error) {
      setProblem(error instanceof Error ? error.message : String(error));
    }
  };
  if (forced !== null) return html`<${Done} lock=${lock} forced=${forced} />`;
  if (target === null) {
    const token = lock.holder?.fencing_token;
    if (token === undefined) return html``;
    const onOpen = (): void => setTarget({ token, key: newKey() });
    return html`<button class="button danger" id="force" onClick=${onOpen}>
      Release by force…
    </button>`;
  }
  const onSubmit = (event: Submitted): void => {
    event.preventDefault();
    void send(target);
  };
  const isComplete = actor !== '' && reason !== '';
  return html`<form id="force-form" onSubmit=${onSubmit}>
    <p>Ends the lease with token <b>${target.token}</b>, whoever owns it.</p>
    <label>Your name
      <input name="actor" ref=${first} value=${actor} maxlength="128"
        onInput=${(event: Typed) => setActor(event.currentTarget.value)} />
    </label>
    <label>Reason, for the audit log
      <input name="reason" value=${reason} maxlength="1024"
        onInput=${(event: Typed) => setReason(event.currentTarget.value)} />
    </label>
    <button class="button danger" disabled=${!isComplete}>
      Release token ${target.token} by force
    </button>
    ${' '}<button class="link" type="button" onClick=${() => setTarget(null)}>Cancel</button>
    ${problem && html`<p class="notice critical" id="problem" role="alert">${problem}</p>`}
  </form>`;
}

/** `isAdmin`: the node was started with --dashboard-admin. */
export function ForceRelease(shown: { lock: Lock; isAdmin: boolean; mayForce: boolean }) {
  const { lock, isAdmin, mayForce } = shown;
  if (!mayForce) return html`<${Needs} what="Releasing it by force" verb="force" />`;
  const hasForm = isAdmin && hasPath(lock.name);
  return hasForm ? html`<${Form} lock=${lock} />` : html`<${Hint} lock=${lock} />`;
}
