/**
 * A client for Holdfast: distributed locks that are fair, carry a fencing token, and tell their
 * holder when they are lost. Start with {@link holdfast.HoldfastClient}.
 *
 * <p>Only the calls that wait for a lock or an event can be interrupted. All others end within the
 * client's timeout, complete on an interrupted thread, and keep its flag.
 */
package holdfast;
