/**
 * The force-release form. Without --dashboard-admin it shows the CLI command instead.
 *
 * The token is fixed when the form opens, so a later holder is not affected. Only the choice of all
 * holders includes later ones.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import { holdfastCommand, PLACEHOLDER, printable } from '../../views/shell-quote.js';
import type { Element, Submitted, Typed } from '../browser.js';
import { html } from '../markup.js';
import { Needs } from '../rights.js';
import type { ClientNames } from '../sessions/client-names.js';
import { type Attempt, send, type Target, type Why } from './force-attempt.js';
import { namesOf } from './owner.js';
import { type Forced, type Holder, hasPath, type Lock } from './requests.js';

/** The characters of a holder's names that fit the choice. */
const NAMES_LENGTH_MAX = 60;
const PENDING = 'Waiting for the answer. A request that was sent cannot be cancelled.';

interface Editing {
  readonly attempt: Attempt;
  readonly why: Why;
  readonly clients: ClientNames;
  onChange(attempt: Attempt | null): void;
  onType(why: Why): void;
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

function optionText(holder: Holder, clients: ClientNames): string {
  const names = new Set(namesOf(holder, clients).map(([, text]) => printable(text)));
  const who = [...[...names].join(', ')].slice(0, NAMES_LENGTH_MAX).join('');
  return `Token ${holder.fencing_token} ${who}`;
}

/** Says what the form ends, with a choice if the lock has several holders or a delay. */
function Choice({ attempt, clients, onChange }: Editing) {
  const { token, lock } = attempt.target;
  const chosen = lock.holders.filter((holder) => token === null || holder.fencing_token === token);
  const sets = chosen.some((holder) => holder.set_size) && ' A set ends on all its locks.';
  const onChoose = ({ currentTarget: { value } }: Typed): void =>
    onChange({ target: { lock, token: value === 'all' ? null : Number(value) } });
  const choice = html`<label>What to end
    <select name="token" value=${token ?? 'all'} disabled=${attempt.key !== undefined}
      onChange=${onChoose}>
      ${lock.holders.map(
        (holder) =>
          html`<option value=${holder.fencing_token}>${optionText(holder, clients)}</option>`,
      )}
      <option value="all">All holders and delays</option>
    </select>
  </label>`;
  const what =
    token === null
      ? 'Ends every lease and delay of the lock, also those that begin before you confirm.'
      : html`Ends the lease with token <b>${token}</b>, whoever owns it.`;
  return html`${lock.holder && !hasOneLease(lock) && choice}<p>${what}${sets}</p>`;
}

function Failure({ text }: { text: string | undefined }) {
  return text && html`<p class="notice critical" id="problem" role="alert">${printable(text)}</p>`;
}

function Form(shown: Editing) {
  const { attempt, why, onChange, onType } = shown;
  const { target, isPending = false } = attempt;
  const first = useRef<Element>(null);
  useEffect(() => first.current?.focus(), []);
  const given = { actor: why.actor.trim(), reason: why.reason.trim() };
  const isComplete = given.actor !== '' && given.reason !== '';
  const onSubmit = (event: Submitted): void => {
    event.preventDefault();
    if (isComplete && !isPending) void send(attempt, given, onChange);
  };
  const isFixed = attempt.key !== undefined;
  // A button that became `disabled` would lose the focus.
  return html`<form id="force-form" onSubmit=${onSubmit}>
    <${Choice} ...${shown} />
    <label>Your name
      <input name="actor" ref=${first} value=${why.actor} maxlength="128" readonly=${isFixed}
        onInput=${(event: Typed) => onType({ ...why, actor: event.currentTarget.value })} />
    </label>
    <label>Reason, for the audit log
      <input name="reason" value=${why.reason} maxlength="1024" readonly=${isFixed}
        onInput=${(event: Typed) => onType({ ...why, reason: event.currentTarget.value })} />
    </label>
    <button class="button danger" disabled=${!isComplete} aria-disabled=${isPending}>
      Release ${target.token === null ? 'all' : `token ${target.token}`} by force
    </button>
    ${' '}<button class="link" type="button" disabled=${isPending} onClick=${() => onChange(null)}>
      ${isFixed && !isPending ? 'Close' : 'Cancel'}
    </button>
    ${isPending && html`<p class="notice info" role="status">${PENDING}</p>`}
    <${Failure} text=${attempt.problem} />
  </form>`;
}

/** The button, then the form, then the result. */
function Steps({ lock, clients }: { lock: Lock; clients: ClientNames }) {
  const [attempt, setAttempt] = useState<Attempt | null>(null);
  const [why, setWhy] = useState<Why>({ actor: '', reason: '' });
  if (attempt?.forced) {
    const again = html`<button class="link" id="again" onClick=${() => setAttempt(null)}>
      Release another…
    </button>`;
    return html`<${Done} ...${attempt} />${isTaken(lock) && again}`;
  }
  if (attempt !== null && !attempt.isOutdated) {
    const shown = { attempt, why, clients };
    return html`<${Form} ...${shown} onChange=${setAttempt} onType=${setWhy} />`;
  }
  const target = { token: lock.holder?.fencing_token ?? null, lock };
  const open = html`<button class="button danger" id="force"
    onClick=${() => setAttempt({ target })}>Release by force…</button>`;
  return html`${isTaken(lock) && open}<${Failure} text=${attempt?.problem} />`;
}

/** `isAdmin`: the node was started with --dashboard-admin. */
export function ForceRelease(shown: {
  lock: Lock;
  clients: ClientNames;
  isAdmin: boolean;
  mayForce: boolean;
}) {
  const { lock, clients, isAdmin, mayForce } = shown;
  if (!mayForce) return html`<${Needs} what="Releasing it by force" verb="force" />`;
  const hasForm = isAdmin && hasPath(lock.name);
  return hasForm ? html`<${Steps} ...${{ lock, clients }} />` : html`<${Hint} lock=${lock} />`;
}
