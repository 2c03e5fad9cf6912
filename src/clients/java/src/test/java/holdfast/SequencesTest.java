package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import holdfast.Sequences.Acknowledgement;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** The window follows the cases that it shares with the TypeScript and Go clients. */
class SequencesTest {
  private final Map<String, Acknowledgement> requests = new HashMap<>();
  private Sequences window;

  @Test
  void followsTheSharedCases() throws Exception {
    String title = "";
    for (String line : Files.readAllLines(Path.of("../go/testdata/window-cases.txt"))) {
      if (line.startsWith("case ")) {
        title = line;
        window = new Sequences();
      } else if (!line.isEmpty() && !line.startsWith("#")) {
        List<String> words = List.of(line.split(" "));
        run(words.get(0), words.subList(1, words.size()), title + ": " + line);
      }
    }
    assertFalse(title.isEmpty());
  }

  private void run(String step, List<String> words, String place) {
    switch (step) {
      case "take" -> numbersOf(words).forEach(each -> assertEquals(each, window.take(), place));
      case "queued" -> numbersOf(words).forEach(window::queued);
      case "settle" -> numbersOf(words).forEach(window::settle);
      case "acquire" -> carry(words, window.acknowledge(Sequences.SINGLES_MAX), place);
      case "acknowledge" -> carry(words, window.acknowledgeLowest(), place);
      case "confirm" -> window.confirm(requests.get(words.get(0)));
      case "requeue" -> window.requeue(requests.get(words.get(0)));
      case "room" -> assertEquals(words.get(0).equals("1"), window.hasCapacity(), place);
      case "backlog" -> assertEquals(words.get(0).equals("1"), window.isBacklogged(), place);
      case "unacknowledged" ->
          assertEquals(numbersOf(words), List.of(window.unacknowledged()), place);
      default -> throw new IllegalArgumentException(place);
    }
  }

  private void carry(List<String> words, Acknowledgement carried, String place) {
    requests.put(words.get(0), carried);
    List<Long> found = new ArrayList<>(carried.singles());
    found.add(0, carried.cumulative());
    assertEquals(numbersOf(words.subList(1, words.size())), found, place);
  }

  private static List<Long> numbersOf(List<String> words) {
    return words.stream()
        .map(word -> word.split("-"))
        .flatMapToLong(
            ends ->
                LongStream.rangeClosed(
                    Long.parseLong(ends[0]), Long.parseLong(ends[ends.length - 1])))
        .boxed()
        .toList();
  }
}
