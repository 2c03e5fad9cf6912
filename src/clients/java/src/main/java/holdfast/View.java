package holdfast;

import holdfast.Schema.HelloReply;
import holdfast.Schema.MemberRow;
import holdfast.Schema.MembersReply;
import java.util.List;
import java.util.Optional;

/** What one node knows of the leader and the members. */
record View(long leaderId, long term, List<Row> members) {
  static View ofHello(Row reply) {
    return of(reply, HelloReply.LEADER_ID, HelloReply.TERM, HelloReply.MEMBERS);
  }

  static View ofMembers(Row reply) {
    return of(reply, MembersReply.LEADER_ID, MembersReply.TERM, MembersReply.MEMBERS);
  }

  private static View of(Row reply, Field leaderId, Field term, Field members) {
    return new View(reply.number(leaderId), reply.number(term), reply.row(members).rows());
  }

  boolean knowsLeader() {
    return members.stream().anyMatch(this::leads);
  }

  Optional<Address> leaderAddress() {
    return members.stream().filter(this::leads).findAny().flatMap(View::addressOf);
  }

  /** The leader's address is first, if the node knows it. */
  List<Address> addresses() {
    return members.stream()
        .sorted((a, b) -> Boolean.compare(leads(b), leads(a)))
        .flatMap(member -> addressOf(member).stream())
        .toList();
  }

  private boolean leads(Row member) {
    return member.number(MemberRow.NODE_ID) == leaderId;
  }

  private static Optional<Address> addressOf(Row member) {
    return Address.parse(member.text(MemberRow.ADDRESS));
  }
}
