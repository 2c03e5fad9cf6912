/** What a caller presents, and who the access state says that it is. */

import { PRINCIPAL_BUILT_IN, PRINCIPAL_CLUSTER } from '../../core/locks/command.js';
import { ANONYMOUS } from '../../schema/verbs.js';
import type { SignedToken } from '../base/signed-token.js';
import { ALL_RIGHTS, NO_RIGHTS, type Rights } from './rights.js';

export interface Credential {
  /** The SHA-256 of a bearer token, in hexadecimal. It takes precedence over a certificate. */
  readonly tokenHash: string | null;
  /** Present if the token has the form of a JSON Web Token. */
  readonly signed?: SignedToken | undefined;
  readonly certificateName: string | null;
  /** The next two fields have the same meaning as in Origin. */
  readonly certificateUris?: string | undefined;
  readonly isOfClientCa?: boolean | undefined;
  /** The address of an HTTP caller, where the audit stream needs it. */
  readonly address?: string | undefined;
  /** True for a member's own requests. */
  readonly isNode: boolean;
}

export const NO_CREDENTIAL: Credential = { tokenHash: null, certificateName: null, isNode: false };

/** The claim `sub` of a verified token, or the URI names of a certificate; null for neither. */
export function subjectOfCredential({
  tokenHash,
  signed,
  certificateUris,
}: Credential): string | null {
  const subject = tokenHash === null ? certificateUris : signed?.verified?.claims['sub'];
  return typeof subject === 'string' ? subject : null;
}

export interface Identity {
  /**
   * `open`: authentication is off. `anonymous`: no credentials, with the role for such callers.
   * `holder`: no credentials and no role; it may only keep and end what it was granted before
   * authentication was turned on. `nobody`: not authenticated.
   */
  readonly kind: 'open' | 'named' | 'node' | 'anonymous' | 'holder' | 'nobody';
  readonly principal: number;
  readonly name: string;
  /** '' for none. */
  readonly tenant: string;
  readonly roles: readonly string[];
  readonly rights: Rights;
  /** For a named principal: its record, then that of each of its roles. */
  readonly records?: readonly unknown[];
}

const BUILT_IN = { principal: PRINCIPAL_BUILT_IN, name: ANONYMOUS, tenant: '', roles: [] };

export const OPEN: Identity = { kind: 'open', ...BUILT_IN, rights: ALL_RIGHTS };
export const HOLDER: Identity = { kind: 'holder', ...BUILT_IN, rights: NO_RIGHTS };
export const NOBODY: Identity = { kind: 'nobody', ...BUILT_IN, rights: NO_RIGHTS };
export const NODE: Identity = {
  kind: 'node',
  ...BUILT_IN,
  principal: PRINCIPAL_CLUSTER,
  name: 'cluster',
  rights: ALL_RIGHTS,
};
