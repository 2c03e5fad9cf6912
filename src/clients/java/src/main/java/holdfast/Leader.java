package holdfast;

/**
 * The leader of an election.
 *
 * @param token the fencing token of its term
 * @param value what it has announced, such as its address
 */
public record Leader(long token, String value) {}
