/** The API for the replicated settings of a running cluster. */
import { Commands } from '../../schema/commands.js';
import { type SettingName, SettingNumber } from '../../schema/settings.js';
import type { AdminChange, AdminOptions } from '../admin.js';
import { checkInteger, checkOptions, shown } from '../arguments.js';
import type { CallOptions } from '../call-options.js';
import { badRequest } from '../errors.js';
import { markHandled } from '../mark-handled.js';
import type { AccessRequests } from './requests.js';

/** The settings of docs/reference/constants.md: milliseconds if the name says so, else counts. */
export interface SettingValues extends Readonly<Record<SettingName, number>> {
  /** `required`: every node refuses plain text. */
  readonly tls: 'optional' | 'required';
  /** `required`: a member without a master key gets no data. */
  readonly encryption?: 'optional' | 'required';
  /** The most results that all sessions together have not acknowledged. */
  readonly sessionResultsMax: number;
}

export const SETTING_NAMES = [
  'tls',
  ...Object.keys(SettingNumber),
  'sessionResultsMax',
  'encryption',
] as readonly (keyof SettingValues)[];

function pairOf([name, value]: [string, unknown]): string {
  if (name !== 'tls' && name !== 'encryption') {
    return `${name}=${checkInteger('changes', value, 0, undefined, name)}`;
  }
  if (value === 'optional' || value === 'required') return `${name}=${value}`;
  throw badRequest('changes', `${name} is ${shown(value)}, wanted required or optional`);
}

/** Calls reject as those of client.auth do. */
export class ClusterSettings {
  readonly #requests: AccessRequests;

  /** Programs have client.settings. */
  constructor(requests: AccessRequests) {
    this.#requests = requests;
  }

  /** The home shard's copy of every setting. It is linearizable, and needs the verb `status`. */
  get(options: CallOptions = {}): Promise<SettingValues> {
    const answer = this.#requests.read('settings.get', Commands.SettingsGet, options);
    return markHandled(answer.then(({ settings }) => ({ ...(settings as SettingValues) })));
  }

  /**
   * Changes these settings, all or none; revision 0 when they had these values. Existing leases
   * keep their options. It needs the verb `settings`.
   *
   * @example
   * await client.settings.set({ leaseTtlMsDefault: 10_000 }, { actor: 'ops', reason: 'failover' });
   */
  set(changes: Partial<SettingValues>, options: AdminOptions): Promise<AdminChange> {
    const call = 'settings.set';
    const fields = () => {
      const pairs = Object.entries(checkOptions(call, changes, SETTING_NAMES)).map(pairOf);
      if (pairs.length === 0) throw badRequest('changes', `${call}: give at least one setting`);
      return { changes: pairs.join() };
    };
    return markHandled(this.#requests.change(call, Commands.SettingsSet, fields, options));
  }
}
