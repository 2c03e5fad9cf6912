/** The client's counters. Every error that the client handles silently is counted here. */

/** Counts since the client was made. Each only rises. */
export class Counters {
  /** Requests sent for the first time. */
  requests = 0;
  /** Requests sent again after a refusal. */
  retries = 0;
  /** Requests sent again after a lost connection or a change of leader. */
  resends = 0;
  /** Refusals that were passed on because the retry budget was spent. */
  retriesRefused = 0;
  /** Connections that completed the handshake. */
  connections = 0;
  /** Connections that ended without being closed here. */
  connectionsLost = 0;
  /** Connections closed here because they were silent. */
  connectionsSilent = 0;
  /** Searches for the leader that ended without one. */
  seekFailures = 0;
  /** Replies that arrived after their call had ended. */
  lateReplies = 0;
  /** Frames that could not be read: the connection was closed. */
  badFrames = 0;
  /** Connection-level notices received from nodes. */
  notices = 0;
  /** Renewals that were answered Ok. */
  renewals = 0;
  /** Renewals that were refused or not answered. */
  renewalFailures = 0;
  /** Times a lease or session went into jeopardy. */
  jeopardies = 0;
  /** Leases lost, because their safe deadline passed or the cluster reported their end. */
  leasesLost = 0;
  sessionsLost = 0;
  /** Releases by dispose or withLock that found the lease already ended. */
  staleDisposals = 0;
  /** Releases by dispose or withLock that failed otherwise and are repeated in the background. */
  releaseFailures = 0;
  /** Grants that won against a cancel and were given back. */
  grantsReturned = 0;
  /** Releases and cancels that were answered in the background after their caller had gone. */
  debtsPaid = 0;
  /** Times a watch lost its node and resumed at another. */
  watchesResumed = 0;
  /** Watches that restarted with a snapshot because their next event was compacted. */
  watchesCompacted = 0;
  /** Background releases and cancels dropped: their session ended, or the queue was full. */
  debtsDropped = 0;
  /** Calls of `onActivity` that threw or rejected. */
  hookFailures = 0;
}
