/** Refusals of a real replica, and how a later release might send them. */
import { SignedToken } from '../../../src/replica/base/signed-token.js';
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { LoneLeader } from './access/lone-leader.js';

/** The role `app` may lock and watch, and `ann` has it. The prefix `p/` has a policy. */
export function configured(): LoneLeader {
  const node = new LoneLeader();
  node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock,watch' });
  node.change(Commands.PrincipalSet, { subject: 'ann', roles: 'app' });
  const limits = { ttlMsMax: 5_000, lockDelayMsMax: 1_000, holdMsMinMax: 1_000 };
  node.change(Commands.PolicySet, { subject: 'p/', ...limits });
  return node;
}

export function change(node: LoneLeader, command: CommandRow, fields: object): PackValue[] {
  const all = { actor: 'test', reason: 'a test', ...fields };
  return operationOf(command, all as never, { request: node.id() });
}

function startedAnew(options: Partial<Pick<LoneLeader, 'port'>>): LoneLeader {
  const node = Object.assign(new LoneLeader(), options);
  node.log.length = 0;
  node.start(false);
  node.lead();
  return node;
}

/** A leader that treats what needs `level` as it will treat the features of a coming level. */
export function belowLevel(level: number): LoneLeader {
  const node = new LoneLeader();
  const state = Reflect.get(node.replica, 'state');
  state.options.featureLevel = state.loggedLevel = state.machine.state.featureLevel = level - 1;
  return node;
}

function acquired(name: string, fields: object): Reply {
  const node = configured();
  return node.root.call(node.acquire(name, fields));
}

/** A refusal for each reason but `absent` and `tls_required`. */
export const REFUSALS = {
  out_of_range: (): Reply => acquired('a', { ttlMs: 30 }),
  policy: (): Reply => acquired('p/a', { lockDelayMs: 2_000 }),
  member_without_tls: (): Reply => {
    const node = Object.assign(new LoneLeader(), { plain: [2, 3] });
    return node.ask(Commands.SettingsSet, { changes: 'tls=required' });
  },
  feature_level: (): Reply => {
    return belowLevel(Commands.PolicySet.level).ask(Commands.PolicySet, { subject: 'p/' });
  },
  missing_verb: (): Reply => {
    const node = new LoneLeader().enable();
    return node.ask(Commands.RoleRemove, { subject: 'app' }, node.connect(node.principal('ann')));
  },
  awaiting_auth: (): Reply => startedAnew({ port: { isAuthRequired: true } }).root.hello,
  token_refused: (): Reply => {
    const signed = new SignedToken('signature');
    const verifier = new Proxy({}, { get: (_, name) => () => (name === 'check' ? signed : null) });
    const node = startedAnew({ port: { verifier: verifier as never } });
    return node.enable().connect('a.b.c').hello;
  },
};

/** The WAIT_TIMEOUT of a wait for the lock `a`. */
export function timedOut(): Reply {
  const node = new LoneLeader();
  node.root.call(node.acquire('a', { metadata: Buffer.from('job 7') }));
  const { correlation } = node.root.call(node.acquire('a', { waitMs: 100 }));
  node.pass(500);
  return node.root.replies.get(correlation)!;
}

/** The reply with another message. */
export function reworded(reply: Reply): Reply {
  return { ...reply, message: `wrong ${reply.fields[0] ?? 'request'}` };
}
