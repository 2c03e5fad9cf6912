/** What a transport knows about the other end of a connection, before any credential is sent. */

export interface Origin {
  /** The peer's IP address, without a port; '' when it is unknown or within this process. */
  readonly address: string;
  readonly isTls: boolean;
  /** The principal that a verified client certificate names; null without one. */
  readonly certificateName: string | null;
  /** The URI names of that certificate, separated by spaces; absent for none. */
  readonly certificateUris?: string | undefined;
  /** True if a CA of --tls-client-ca has issued it, so that others choose its common name. */
  readonly isOfClientCa?: boolean | undefined;
  /** Why its certificate was not accepted, for the log. Such a caller must present a token. */
  readonly certificateFault?: string;
  /** True when a verified node certificate proved that the peer is a member of this cluster. */
  readonly isMember: boolean;
  /** The node that a verified node certificate names, which need not be a member; 0 for none. */
  readonly nodeId?: number;
  /** True if a follower passes the bytes on. The other fields then describe its caller. */
  readonly isRelayed?: boolean;
}

export const CERTIFICATE_REFUSED =
  'the client certificate was not accepted; the log of the node says why';

export const UNKNOWN_ORIGIN: Origin = {
  address: '',
  isTls: false,
  certificateName: null,
  isMember: false,
};
