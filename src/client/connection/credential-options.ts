/** The public types of the options for TLS and authentication. They need no types of Node. */

/** Certificates and keys are the contents of PEM files, as text or bytes. */
export interface TlsOptions {
  /** The CAs that may sign the nodes' certificates. Default: those that Node trusts. */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
  /** A client certificate, whose common name is the name of a principal. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
  /** The name that every node's certificate must have. Default: the host that is dialled. */
  readonly servername?: string | undefined;
}

export interface Credentials {
  /**
   * Use TLS and verify every node. `true` trusts the CAs that Node trusts. A function is asked at
   * every new connection, so the client can follow a rotation. Default: plain text.
   *
   * If the function fails or takes longer than 200 ms, the connection uses its last good result.
   * Without such a result, or once a node has refused it, the connection waits for the function.
   */
  readonly tls?: boolean | TlsOptions | (() => TlsOptions | Promise<TlsOptions>) | undefined;
  /**
   * A bearer token, or a function that is asked for the current one at every new connection, and
   * whenever half of a token's remaining time has passed. Default: HOLDFAST_AUTH_TOKEN.
   *
   * A function that fails or is slow is treated as that of `tls` is.
   */
  readonly authToken?: string | (() => string | Promise<string>) | undefined;
  /** Send the token without TLS to other addresses than loopback too. */
  readonly allowPlainTextToken?: boolean | undefined;
}
