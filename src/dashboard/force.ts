/**
 * The force-release form. Without --dashboard-admin it shows the CLI command instead.
 *
 * The token and the idempotency key are fixed when the form opens, so a retry has no second effect
 * and a later holder is not affected.
 */
import { useState } from 'preact/hooks';
import { holdfastCommand, PLACEHOLDER } from '../views/shell-quote.js';
import type { Submitted, Typed } from './browser.js';
import { html } from './markup.js';
import { type Forced, forceRelease, type Lock, newKey } from './node.js';
import { Needs } from './rights.js';

/** The token and the idempotency key, fixed when the form opens. */
interface Target {
  readonly token: number;
  readonly key: string;
}

function Hint({ lock }: { lock: Lock }) {
  const token = lock.holder?.fencing_token;
  if (token === undefined) return html``;
  const command = holdfastCommand('admin force-release', lock.name, { token, reason: PLACEHOLDER });
  return html`<p class="quiet" id="read-only">
    This page is read-only. To free it: <code>${command}</code>
  </p>`;
}

function Done({ lock, forced }: { lock: Lock; forced: Forced }) {
  const { fencing_token: token, barrier_token: barrier } = forced;
  const command = holdfastCommand('guard raise', lock.name, { token: barrier });
  return html`<p id="forced" class="serious">
    Token ${token} is ended. Barrier token <b>${barrier}</b>: its holder may write until every guard
    of the lock has it: <code>${command}</code>
  </p>`;
}

function Form({ lock }: { lock: Lock }) {
  const [target, setTarget] = useState<Target | null>(null);
  const [actor, setActor] = useState('');
  const [reason, setReason] = useState('');
  const [problem, setProblem] = useState('');
  const [forced, setForced] = useState<Forced | null>(null);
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
    return html`<button class="link" id="force" onClick=${onOpen}>release by force…</button>`;
  }
  const onSubmit = (event: Submitted): void => {
    event.preventDefault();
    void send(target);
  };
  const isComplete = actor !== '' && reason !== '';
  return html`<form id="force-form" onSubmit=${onSubmit}>
    <p>Ends the lease with token <b>${target.token}</b>, whoever owns it.</p>
    <label>who asks
      <input name="actor" value=${actor} maxlength="128"
        onInput=${(event: Typed) => setActor(event.currentTarget.value)} />
    </label>
    <label>why
      <input name="reason" value=${reason} maxlength="1024"
        onInput=${(event: Typed) => setReason(event.currentTarget.value)} />
    </label>
    <button class="danger" disabled=${!isComplete}>Release token ${target.token} by force</button>
    ${' '}<button class="link" type="button" onClick=${() => setTarget(null)}>not now</button>
    ${problem === '' ? '' : html`<p class="bad" id="problem">${problem}</p>`}
  </form>`;
}

/** `isAdmin`: the node was started with --dashboard-admin. */
export function ForceRelease(shown: { lock: Lock; isAdmin: boolean; mayForce: boolean }) {
  const { lock, isAdmin, mayForce } = shown;
  if (!mayForce) return html`<${Needs} what="Releasing it by force" verb="force" />`;
  return isAdmin ? html`<${Form} lock=${lock} />` : html`<${Hint} lock=${lock} />`;
}
