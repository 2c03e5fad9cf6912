/** The limits of the guards. */

/** A guard's refusals are reported this often for one lock, at most. */
export const REFUSAL_REPORT_MS = 1_000;
/** Locks of which one process keeps refusals until then. Full: counted as dropped, not reported. */
export const REFUSED_LOCKS_MAX = 1_024;
/** Requests whose body or answer a write proxy holds. Full: OVERLOADED, the body is not kept. */
export const PROXY_REQUESTS_MAX = 128;
/** Locks whose last accepted token a guard remembers. Full: it forgets the older half. */
export const REMEMBERED_LOCKS_MAX = 65_536;
