/**
 * The force-release form. Without --dashboard-admin it shows the CLI command instead.
 *
 * The token and the idempotency key are fixed when the form opens, so a retry has no second effect
 * and a later holder is not affected. Only the choice of all holders includes later ones.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import { holdfastCommand, PLACEHOLDER, printable } from '../../views/shell-quote.js';
import type { Element, Submitted, Typed } from '../browser.js';
import { html } from '../markup.js';
import { problemOf } from '../node.js';
import { Needs } from '../rights.js';
import { type Forced, forceRelease, hasPath, type Lock } from './requests.js';

/** The token and the idempotency key, fixed when the form opens. */
interface Target {
  /** Null for every holder and delay. */
  readonly token: number | null;
  readonly key: string;
  /** The lock as it was then. */
  readonly lock: Lock;
}

/** crypto.randomUUID is not available on a page that is served over plain HTTP. */
function newKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

function isTaken({ holder, delay }: Lock): boolean {
  return holder !== null || delay !== undefined;
}

function hasOneLease({ holder_count: count, delay }: Lock): boolean {
  return count === 1 && delay === undefined;
}

function Hint({ lock }: { lock: Lock }) {
  if (!isTaken(lock)) return html``;
  const token = hasOneLease(lock) ? lock.holder?.fencing_token : undefined;
  const reason = PLACEHOLDER;
  const command =
    token === undefined
      ? holdfastCommand('admin force-release --any', lock.name, { reason })
      : holdfastCommand('admin force-release', lock.name, { token, reason });
  return html`<p class="quiet" id="read-only">
    This page is read-only. To free the lock by force: <code class="command">${command}</code>
  </p>`;
}

function Done({ target, forced }: { target: Target; forced: Forced }) {
  const { barrier_token: barrier } = forced;
  const command = holdfastCommand('guard raise', target.lock.name, { token: barrier });
  const what = target.token === null ? 'Every lease and delay' : `Token ${target.token}`;
  const others = target.token !== null && target.lock.holder_count > 1;
  return html`<p id="forced" class="notice warning" role="alert">
    ${what} is ended. Barrier token <b>${barrier}</b>: its holder may write until every guard
    of the lock has it${others && ', and then guards also refuse the remaining readers'}:
    ${' '}<code class="command">${command}</code>
  </p>`;
}

/** Says what the form ends, with a choice if the lock has several holders or a delay. */
function Choice({ target, onChoose }: { target: Target; onChoose: (target: Target) => void }) {
  const { token, lock } = target;
  const chosen = lock.holders.filter((holder) => token === null || holder.fencing_token === token);
  const sets = chosen.some((holder) => holder.set_size) && ' A set ends on all its locks.';
  const onChange = ({ currentTarget: { value } }: Typed): void =>
    onChoose({ lock, token: value === 'all' ? null : Number(value), key: newKey() });
  const choice = html`<label>What to end
    <select name="token" value=${token ?? 'all'} onChange=${onChange}>
      ${lock.holders.map(({ fencing_token: own, owner, metadata }) => {
        const who = printable(owner ?? metadata ?? '').slice(0, 40);
        return html`<option value=${own}>Token ${own} ${who}</option>`;
      })}
      <option value="all">All holders and delays</option>
    </select>
  </label>`;
  const what =
    token === null
      ? 'Ends every lease and delay of the lock, also those that begin before you confirm.'
      : html`Ends the lease with token <b>${token}</b>, whoever owns it.`;
  return html`${lock.holder && !hasOneLease(lock) && choice}<p>${what}${sets}</p>`;
}

function Form({ lock }: { lock: Lock }) {
  const [target, setTarget] = useState<Target | null>(null);
  const [actor, setActor] = useState('');
  const [reason, setReason] = useState('');
  const [problem, setProblem] = useState('');
  const [forced, setForced] = useState<Forced | null>(null);
  const first = useRef<Element>(null);
  useEffect(() => first.current?.focus(), [target === null]);
  const send = async ({ token, key }: Target): Promise<void> => {
    setProblem('');
    try {
      setForced(await forceRelease(lock.name, { token, actor, reason, key }));
    } catch (error) {
      setProblem(problemOf(error));
    }
  };
  const close = (): void => {
    setForced(null);
    setTarget(null);
    setProblem('');
  };
  if (target !== null && forced !== null) {
    const again = html`<button class="link" id="again" onClick=${close}>Release another…</button>`;
    return html`<${Done} target=${target} forced=${forced} />${isTaken(lock) && again}`;
  }
  if (target === null) {
    if (!isTaken(lock)) return html``;
    const token = lock.holder?.fencing_token ?? null;
    const onOpen = (): void => setTarget({ token, key: newKey(), lock });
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
    <${Choice} target=${target} onChoose=${setTarget} />
    <label>Your name
      <input name="actor" ref=${first} value=${actor} maxlength="128"
        onInput=${(event: Typed) => setActor(event.currentTarget.value)} />
    </label>
    <label>Reason, for the audit log
      <input name="reason" value=${reason} maxlength="1024"
        onInput=${(event: Typed) => setReason(event.currentTarget.value)} />
    </label>
    <button class="button danger" disabled=${!isComplete}>
      Release ${target.token === null ? 'all' : `token ${target.token}`} by force
    </button>
    ${' '}<button class="link" type="button" onClick=${close}>Cancel</button>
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
