package holdfast;

import static holdfast.Clock.MS;
import static holdfast.Clock.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Liveness.Step;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The steps of a silence, on a virtual clock. */
class LivenessTest {
  private final Liveness liveness = new Liveness(0, 0);
  private long now;

  private List<Step> pass(long ms) {
    List<Step> steps = new ArrayList<>();
    for (long left = ms; left > 0; left--) {
      now += MS;
      steps.add(liveness.step(now, SECOND));
    }
    steps.removeIf(Step.NONE::equals);
    return steps;
  }

  @Test
  void aSilenceBringsPingsThenOneProbeAndEndsAfterFiveSeconds() {
    liveness.onAsked(now);
    assertEquals(List.of(), pass(149));
    assertEquals(List.of(Step.PING, Step.PING), pass(200));
    assertEquals(List.of(Step.PROBE), pass(101));
    assertEquals(List.of(Step.PING), pass(4_500).stream().distinct().toList());
    assertTrue(pass(200).contains(Step.LEAVE));
  }

  @Test
  void aLeaderThatAnswersPingsIsNeverProbed() {
    liveness.onAsked(now);
    for (int round = 0; round < 100; round++) {
      assertEquals(List.of(Step.PING), pass(250));
      liveness.onHeard(now, true);
    }
  }

  @Test
  void aPauseOfTheClientCountsAsOneStep() {
    liveness.onAsked(now);
    pass(150);
    now += 60 * SECOND;
    assertEquals(List.of(Step.PING), pass(40));
  }

  @Test
  void waitsAndWatchesAreTestedAfterAQuietPeriod() {
    assertEquals(List.of(), pass(1_499));
    assertEquals(List.of(Step.PING, Step.PING, Step.PROBE), pass(301));
  }

  @Test
  void aLinkThatHasBecomeSlowStopsCausingProbes() {
    List<Step> steps = List.of();
    for (int round = 0; round < 10; round++) {
      liveness.onAsked(now);
      steps = pass(500);
      liveness.onHeard(now, false);
    }
    assertEquals(0, Collections.frequency(steps, Step.PROBE));
  }
}
